# SPDX-License-Identifier: Apache-2.0
# One entry per policy.
policy_PROGRAMS += plugins/bsp.so
plugins_bsp_so_SOURCES = plugins/bsp/bsp.c plugins/act.h
plugins_bsp_so_CFLAGS = $(PLUGIN_CFLAGS)
plugins_bsp_so_LDFLAGS = $(PLUGIN_LDFLAGS)
plugins_bsp_so_LDADD =

# mini-batches that fit the workers
SPLIT_SOURCES = \
	plugins/common/cost.c plugins/common/cost.h plugins/common/median.h \
	plugins/common/start.c plugins/common/start.h \
	plugins/common/split.c plugins/common/split.h

BALANCE_SOURCES = \
	plugins/balance/balance.h \
	plugins/balance/lockstep.c plugins/balance/lockstep.h \
	plugins/balance/machines.c plugins/balance/machines.h \
	plugins/common/exposure.h \
	plugins/balance/options.h plugins/balance/probe.c \
	plugins/balance/planned.c plugins/balance/planned.h \
	plugins/balance/rest.c plugins/balance/rounds.c \
	plugins/balance/share.c plugins/balance/sizes.c plugins/balance/solo.c \
	$(SPLIT_SOURCES) plugins/act.h plugins/steps.h

policy_PROGRAMS += plugins/balance.so
plugins_balance_so_SOURCES = plugins/balance/balance.c $(BALANCE_SOURCES)
plugins_balance_so_CFLAGS = $(PLUGIN_CFLAGS)
plugins_balance_so_LDFLAGS = $(PLUGIN_LDFLAGS)
plugins_balance_so_LDADD =

policy_PROGRAMS += plugins/auto.so
plugins_auto_so_SOURCES = \
	plugins/auto/auto.c plugins/auto/auto.h plugins/auto/describe.c \
	plugins/auto/measure.c plugins/auto/plan.c plugins/auto/plan.h \
	$(BALANCE_SOURCES)
plugins_auto_so_CFLAGS = $(PLUGIN_CFLAGS)
plugins_auto_so_LDFLAGS = $(PLUGIN_LDFLAGS)
plugins_auto_so_LDADD = -lm

policy_PROGRAMS += plugins/asp.so
plugins_asp_so_SOURCES = plugins/asp/asp.c plugins/act.h
plugins_asp_so_CFLAGS = $(PLUGIN_CFLAGS)
plugins_asp_so_LDFLAGS = $(PLUGIN_LDFLAGS)
plugins_asp_so_LDADD =

# the ladder
GATE_SOURCES = plugins/common/gate.c plugins/common/gate.h plugins/act.h

policy_PROGRAMS += plugins/ssp.so
plugins_ssp_so_SOURCES = plugins/ssp/ssp.c $(GATE_SOURCES)
plugins_ssp_so_CFLAGS = $(PLUGIN_CFLAGS)
plugins_ssp_so_LDFLAGS = $(PLUGIN_LDFLAGS)
plugins_ssp_so_LDADD =

policy_PROGRAMS += plugins/dssp.so
plugins_dssp_so_SOURCES = plugins/dssp/dssp.c $(GATE_SOURCES)
plugins_dssp_so_CFLAGS = $(PLUGIN_CFLAGS)
plugins_dssp_so_LDFLAGS = $(PLUGIN_LDFLAGS)
plugins_dssp_so_LDADD =

policy_PROGRAMS += plugins/backup.so
plugins_backup_so_SOURCES = plugins/backup/backup.c plugins/act.h
plugins_backup_so_CFLAGS = $(PLUGIN_CFLAGS)
plugins_backup_so_LDFLAGS = $(PLUGIN_LDFLAGS)
plugins_backup_so_LDADD =

policy_PROGRAMS += plugins/kasync.so
plugins_kasync_so_SOURCES = plugins/kasync/kasync.c plugins/act.h
plugins_kasync_so_CFLAGS = $(PLUGIN_CFLAGS)
plugins_kasync_so_LDFLAGS = $(PLUGIN_LDFLAGS)
plugins_kasync_so_LDADD =

policy_PROGRAMS += plugins/elasticbsp.so
plugins_elasticbsp_so_SOURCES = \
	plugins/elasticbsp/elasticbsp.c plugins/elasticbsp/elasticbsp.h \
	plugins/elasticbsp/plan.c \
	plugins/elasticbsp/predict.c plugins/elasticbsp/predict.h \
	plugins/elasticbsp/sizes.c \
	plugins/elasticbsp/superstep.c \
	plugins/zipline/leap.c plugins/zipline/search.h \
	plugins/zipline/tree.c plugins/zipline/tree.h \
	plugins/zipline/waste.c \
	plugins/zipline/zipline.c plugins/zipline/zipline.h \
	$(SPLIT_SOURCES) $(GATE_SOURCES)
plugins_elasticbsp_so_CFLAGS = $(PLUGIN_CFLAGS)
plugins_elasticbsp_so_LDFLAGS = $(PLUGIN_LDFLAGS)
plugins_elasticbsp_so_LDADD =

policy_PROGRAMS += plugins/local.so
plugins_local_so_SOURCES = plugins/local/local.c plugins/act.h plugins/steps.h \
	plugins/local/handover.c plugins/local/handover.h \
	plugins/local/subset.c plugins/local/subset.h \
	plugins/common/peers.c plugins/common/peers.h
plugins_local_so_CFLAGS = $(PLUGIN_CFLAGS)
plugins_local_so_LDFLAGS = $(PLUGIN_LDFLAGS)
plugins_local_so_LDADD = -lm

policy_PROGRAMS += plugins/fedbuff.so
plugins_fedbuff_so_SOURCES = plugins/fedbuff/fedbuff.c plugins/act.h \
	plugins/fedbuff/quotas.c plugins/fedbuff/quotas.h \
	plugins/steps.h
plugins_fedbuff_so_CFLAGS = $(PLUGIN_CFLAGS)
plugins_fedbuff_so_LDFLAGS = $(PLUGIN_LDFLAGS)
plugins_fedbuff_so_LDADD = -lm

policy_PROGRAMS += plugins/blend.so
plugins_blend_so_SOURCES = plugins/blend/blend.c plugins/act.h
plugins_blend_so_CFLAGS = $(PLUGIN_CFLAGS)
plugins_blend_so_LDFLAGS = $(PLUGIN_LDFLAGS)
plugins_blend_so_LDADD = -lm

policy_PROGRAMS += plugins/salf.so
plugins_salf_so_SOURCES = plugins/salf/salf.c plugins/act.h plugins/round.h
plugins_salf_so_CFLAGS = $(PLUGIN_CFLAGS)
plugins_salf_so_LDFLAGS = $(PLUGIN_LDFLAGS)
plugins_salf_so_LDADD = -lm

policy_PROGRAMS += plugins/subnet.so
plugins_subnet_so_SOURCES = plugins/subnet/subnet.c plugins/act.h plugins/round.h \
	plugins/subnet/fit.c plugins/subnet/fit.h
plugins_subnet_so_CFLAGS = $(PLUGIN_CFLAGS)
plugins_subnet_so_LDFLAGS = $(PLUGIN_LDFLAGS)
plugins_subnet_so_LDADD = -lm

# without a server
PEERS_SOURCES = plugins/common/peers.c plugins/common/peers.h plugins/act.h
TOPOLOGY_SOURCES = \
	plugins/topology/base.c plugins/topology/groups.h \
	plugins/topology/random.c \
	plugins/topology/topology.c plugins/topology/topology.h

policy_PROGRAMS += plugins/gossip.so
plugins_gossip_so_SOURCES = \
	plugins/gossip/gossip.c plugins/gossip/gossip.h \
	plugins/gossip/meet.c plugins/gossip/mix.c \
	$(TOPOLOGY_SOURCES) $(PEERS_SOURCES)
plugins_gossip_so_CFLAGS = $(PLUGIN_CFLAGS)
plugins_gossip_so_LDFLAGS = $(PLUGIN_LDFLAGS)
plugins_gossip_so_LDADD = -lm

policy_PROGRAMS += plugins/adpsgd.so
plugins_adpsgd_so_SOURCES = plugins/adpsgd/adpsgd.c $(PEERS_SOURCES)
plugins_adpsgd_so_CFLAGS = $(PLUGIN_CFLAGS)
plugins_adpsgd_so_LDFLAGS = $(PLUGIN_LDFLAGS)
plugins_adpsgd_so_LDADD =

policy_PROGRAMS += plugins/swarm.so
plugins_swarm_so_SOURCES = \
	plugins/swarm/pools.c plugins/swarm/swarm.c plugins/swarm/swarm.h \
	plugins/swarm/wiring.c plugins/act.h
plugins_swarm_so_CFLAGS = $(PLUGIN_CFLAGS)
plugins_swarm_so_LDFLAGS = $(PLUGIN_LDFLAGS)
plugins_swarm_so_LDADD =

# The planner of windows is a part of the program.
libebsp_a_SOURCES += \
	plugins/window/advice.c \
	plugins/window/assign.c plugins/window/assign.h \
	plugins/window/costs.c plugins/window/costs.h \
	plugins/window/decide.c \
	plugins/window/fit.c plugins/window/fit.h \
	plugins/window/planner.h \
	plugins/window/window.c plugins/window/window.h
