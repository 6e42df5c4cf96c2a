# SPDX-License-Identifier: Apache-2.0
# `make check` runs everything in TESTS; each line below that adds a test says
# all there is to know about it.
TEST_EXTENSIONS = .bats .sh
TESTS += $(UNIT_TESTS) $(NN_TESTS_AGAIN) $(FUZZERS) $(BATS_TESTS) \
	tests/lint/layers.sh tests/pytest/run.sh
check_PROGRAMS += $(UNIT_TESTS) $(FUZZERS)

# A unit test is one source file named like its program.
UNIT_TESTS =
# A fuzz target is tests/fuzz/fuzz_NAME.c with LLVMFuzzerTestOneInput; its
# corpus is tests/fuzz/corpus/NAME/.  Without libFuzzer replay.c is its main().
FUZZERS =
# End-to-end tests; tests/bats/tagged explains their tags.
BATS_TESTS =

# base
UNIT_TESTS += tests/unit/test_base tests/unit/test_adaptive_timeout tests/unit/test_json \
	tests/unit/test_machine tests/unit/test_gpus tests/unit/test_time_queue
EXTRA_DIST += tests/unit/made_up_root.h
UNIT_TESTS += tests/unit/test_number tests/unit/test_text \
	tests/unit/test_json_place tests/unit/test_rate tests/unit/test_subprocess \
	tests/unit/test_activity
FUZZERS += tests/fuzz/fuzz_text tests/fuzz/fuzz_json_set \
	tests/fuzz/fuzz_table tests/fuzz/fuzz_times
UNIT_TESTS += tests/unit/test_times tests/unit/test_sniff \
	tests/unit/test_raw_types
UNIT_TESTS += tests/unit/test_installed
BATS_TESTS += tests/bats/names.bats
BATS_TESTS += tests/bats/inspect-time.bats

# nn: graph and execution; optimizers, tensor files, references
NN_TESTS = tests/unit/test_graph tests/unit/test_gradients tests/unit/test_net \
	tests/unit/test_tuning tests/unit/test_tuning_time \
	tests/unit/test_dnn tests/unit/test_wino tests/unit/test_optim \
	tests/unit/test_igemm tests/unit/test_stem tests/unit/test_tensors \
	tests/unit/test_layers tests/unit/test_reference \
	tests/unit/test_simd tests/unit/test_sequences tests/unit/test_open
UNIT_TESTS += $(NN_TESTS)
EXTRA_DIST += tests/unit/net_fixture.h
# The same with each older instruction set that the processor has.
NN_TESTS_AGAIN = tests/unit/nn_sse41.sh tests/unit/nn_avx2.sh
EXTRA_DIST += $(NN_TESTS_AGAIN) tests/unit/isa.bash
FUZZERS += tests/fuzz/fuzz_tensors
REFERENCE = tests/unit/ref_net.c tests/unit/ref_net.h \
	tests/unit/ref_layers.c tests/unit/ref_layers.h \
	tests/unit/ref_elements.c
tests_unit_test_gradients_SOURCES = tests/unit/test_gradients.c \
	tests/unit/ref_rig.c tests/unit/ref_rig.h $(REFERENCE)
tests_unit_test_layers_SOURCES = tests/unit/test_layers.c \
	tests/unit/ref_rig.c tests/unit/ref_rig.h $(REFERENCE)
CONV_TRIAL = tests/unit/conv_trial.c tests/unit/conv_trial.h
tests_unit_test_wino_SOURCES = tests/unit/test_wino.c $(CONV_TRIAL)
tests_unit_test_igemm_SOURCES = tests/unit/test_igemm.c $(CONV_TRIAL)
tests_unit_test_stem_SOURCES = tests/unit/test_stem.c $(CONV_TRIAL)
tests_unit_test_sequences_SOURCES = tests/unit/test_sequences.c \
	tests/unit/ref_sequences.c tests/unit/ref_sequences.h
tests_unit_test_reference_SOURCES = tests/unit/test_reference.c $(REFERENCE)
check_PROGRAMS += tests/torch/dump_step
tests_torch_dump_step_SOURCES = tests/torch/dump_step.c tests/torch/refdata.h
tests_torch_dump_step_LDADD = $(LIBEBSP)
check_PROGRAMS += tests/torch/compare_engines
tests_torch_compare_engines_SOURCES = tests/torch/compare_engines.c \
	tests/torch/refdata.h
tests_torch_compare_engines_LDADD = $(LIBEBSP)
BATS_TESTS += tests/bats/torch.bats
BATS_TESTS += tests/bats/devices.bats
EXTRA_DIST += tests/torch/all-layers.json tests/torch/all-sequence-layers.json
BATS_TESTS += tests/bats/language.bats
BATS_TESTS += tests/bats/gpt.bats
BATS_TESTS += tests/bats/outputs.bats
UNIT_TESTS += tests/unit/test_sampler
EXTRA_DIST += tests/torch/gpt.py tests/torch/pretrained.py tests/torch/fine_tune.py
check_PROGRAMS += tests/torch/dump_scores
tests_torch_dump_scores_LDADD = $(LIBEBSP)
EXTRA_DIST += tests/torch/jobnet.py tests/torch/refdata.py \
	tests/torch/make_reference.py tests/torch/compare.py \
	tests/torch/reference.json

# data
UNIT_TESTS += tests/unit/test_table tests/unit/test_csv tests/unit/test_npy
UNIT_TESTS += tests/unit/test_csv_guess tests/unit/test_baseline tests/unit/test_setback
UNIT_TESTS += tests/unit/test_exact tests/unit/test_dataset \
	tests/unit/test_assign tests/unit/test_loader tests/unit/test_prepared \
	tests/unit/test_hold_out tests/unit/test_stopping
FUZZERS += tests/fuzz/fuzz_idx tests/fuzz/fuzz_cifar tests/fuzz/fuzz_raw \
	tests/fuzz/fuzz_csv tests/fuzz/fuzz_npy
EXTRA_DIST += tests/fuzz/fuzz_data.h
BATS_TESTS += tests/bats/table.bats tests/bats/early-stopping.bats
BATS_TESTS += tests/bats/data-show.bats
BATS_TESTS += tests/bats/texts.bats
FUZZERS += tests/fuzz/fuzz_documents tests/fuzz/fuzz_http_head

# tokenizers
UNIT_TESTS += tests/unit/test_tokenizer
FUZZERS += tests/fuzz/fuzz_tokenizer tests/fuzz/fuzz_pretrained \
	tests/fuzz/fuzz_container tests/fuzz/fuzz_hub_list
EXTRA_DIST += tests/fuzz/fuzz_tensors.h
BATS_TESTS += tests/bats/pretrained.bats tests/bats/real-size.bats
EXTRA_DIST += tests/torch/gpt2_folders.py tests/torch/trained_tokenizers.py
EXTRA_DIST += tests/torch/tokens.py tests/torch/tokens.json \
	tests/torch/resnet_agrees.py
check_PROGRAMS += tests/tools/tokenize
tests_tools_tokenize_SOURCES = tests/tools/tokenize.c
tests_tools_tokenize_LDADD = $(LIBEBSP)

# predictions, exported networks
UNIT_TESTS += tests/unit/test_predict_print
BATS_TESTS += tests/bats/predict.bats tests/bats/export.bats
EXTRA_DIST += tests/tools/export_agrees.py tests/tools/gpt_agrees.py \
	tests/tools/odd_photos.py

# policies with few synchronizations
UNIT_TESTS += tests/unit/test_local_work
UNIT_TESTS += tests/unit/test_ranked
UNIT_TESTS += tests/unit/test_part_rules
UNIT_TESTS += tests/unit/test_recalibration
BATS_TESTS += tests/bats/few-sync.bats

# networks in stages
UNIT_TESTS += tests/unit/test_stages
BATS_TESTS += tests/bats/swarm.bats

# policies without a server
UNIT_TESTS += tests/unit/test_gain tests/unit/test_benefit
UNIT_TESTS += tests/unit/test_topology tests/unit/test_exchange
UNIT_TESTS += tests/unit/test_gossip tests/unit/test_consensus
BATS_TESTS += tests/bats/gossip.bats tests/bats/papers.bats
BATS_TESTS += tests/bats/optimizer-keys.bats
BATS_TESTS += tests/bats/part-rules.bats tests/bats/weights.bats
BATS_TESTS += tests/bats/recalibrate.bats
EXTRA_DIST += tests/bats/virtual.bash tests/bats/few-sync.bash
tests_unit_test_topology_SOURCES = tests/unit/test_topology.c $(TOPOLOGY_SOURCES)
tests_unit_test_consensus_SOURCES = tests/unit/test_consensus.c $(TOPOLOGY_SOURCES)

# data sets from the network
UNIT_TESTS += tests/unit/test_catalogue
BATS_TESTS += tests/bats/data-fetch.bats tests/bats/hub.bats
EXTRA_DIST += tests/tools/fileserver.py tests/tools/fileserver.bash
check_PROGRAMS += tests/tools/fetch-set
tests_tools_fetch_set_SOURCES = tests/tools/fetch-set.c
tests_tools_fetch_set_LDADD = $(LIBEBSP)

# photos
UNIT_TESTS += tests/unit/test_image tests/unit/test_compose \
	tests/unit/test_images
FUZZERS += tests/fuzz/fuzz_image
BATS_TESTS += tests/bats/photos.bats tests/bats/arrays.bats
BATS_TESTS += tests/bats/gain.bats tests/bats/gpu-workers.bats
BATS_TESTS += tests/bats/max-batch.bats \
	tests/bats/verdict.bats tests/bats/proof.bats tests/bats/variables.bats \
	tests/bats/trial.bats \
	tests/bats/last-lines.bats
check_PROGRAMS += tests/tools/photos
tests_tools_photos_SOURCES = tests/tools/photos.c tests/unit/pictures.h
tests_tools_photos_LDADD = $(LIBEBSP)
EXTRA_DIST += tests/unit/pictures.h

# wire, io
UNIT_TESTS += tests/unit/test_local tests/unit/test_local_socket \
	tests/unit/test_old_kernel \
	tests/unit/test_link
EXTRA_DIST += tests/unit/local_rig.h
BATS_TESTS += tests/bats/peers.bats
UNIT_TESTS += tests/unit/test_wire tests/unit/test_pieces \
	tests/unit/test_child tests/unit/test_conn tests/unit/test_handshake \
	tests/unit/test_tls tests/unit/test_tls_attack tests/unit/test_tls_stream
FUZZERS += tests/fuzz/fuzz_frame tests/fuzz/fuzz_msg tests/fuzz/fuzz_handshake
EXTRA_DIST += tests/unit/bare.h tests/unit/pair.h tests/tools/frame_encode.h

# codec
UNIT_TESTS += tests/unit/test_codec tests/unit/test_codec_sparse
UNIT_TESTS += tests/unit/test_codec_copy
EXTRA_DIST += tests/unit/codec_rig.h
FUZZERS += tests/fuzz/fuzz_codec
BATS_TESTS += tests/bats/compress.bats

# launch
UNIT_TESTS += tests/unit/test_hosts tests/unit/test_launch \
	tests/unit/test_serialized tests/unit/test_stream
FUZZERS += tests/fuzz/fuzz_hosts tests/fuzz/fuzz_manifest \
	tests/fuzz/fuzz_fetch tests/fuzz/fuzz_tunnel tests/fuzz/fuzz_stream
UNIT_TESTS += tests/unit/test_slurm
FUZZERS += tests/fuzz/fuzz_slurm
UNIT_TESTS += tests/unit/test_events_pack
FUZZERS += tests/fuzz/fuzz_events_block
BATS_TESTS += tests/bats/packed.bats
BATS_TESTS += tests/bats/start.bats tests/bats/join-middle.bats \
	tests/bats/unread.bats
EXTRA_DIST += tests/unit/variables.h
BATS_TESTS += tests/bats/ssh.bats tests/bats/hosts.bats tests/bats/slurm.bats \
	tests/bats/jump.bats tests/bats/links.bats tests/bats/send.bats \
	tests/bats/outage.bats tests/bats/files.bats tests/bats/tunnel.bats
BATS_TESTS += tests/bats/guards.bats tests/bats/lacks.bats \
	tests/bats/send-env.bats tests/bats/readme.bats
BATS_TESTS += tests/bats/refusals.bats
BATS_TESTS += tests/bats/results.bats
BATS_TESTS += tests/bats/lead-files.bats tests/bats/reconnect.bats \
	tests/bats/copies.bats tests/bats/rescue.bats
EXTRA_DIST += tests/tools/nat.bash tests/tools/stand-in-ssh.bash \
	tests/conda-program
EXTRA_DIST += tests/tools/slurm.bash tests/tools/slurm.conf.in

# policy
UNIT_TESTS += tests/unit/test_policies tests/unit/test_policy_host \
	tests/unit/test_policy_act tests/unit/test_policy_clocks \
	tests/unit/test_policy_lib tests/unit/test_policy_watchdog
FUZZERS += tests/fuzz/fuzz_policy_spec tests/fuzz/fuzz_policy_events
BATS_TESTS += tests/bats/policy.bats tests/bats/policy-wild.bats \
	tests/abi/abi.bats
BATS_TESTS += tests/abi/client.bats
EXTRA_DIST += tests/abi/print-layout tests/abi/layout.txt tests/abi/plugin.c \
	tests/abi/policy-1.0.h tests/abi/client-1.0.h
UNIT_TESTS += tests/unit/test_elasticbsp
EXTRA_DIST += tests/unit/plugins.h tests/unit/script.h tests/unit/lockstep_rig.h

# coordinator, sim, cmd
UNIT_TESTS += tests/unit/test_control tests/unit/test_output \
	tests/unit/test_findings
FUZZERS += tests/fuzz/fuzz_control
BATS_TESTS += tests/bats/ctl.bats tests/bats/ways-to-run.bats
UNIT_TESTS += tests/unit/test_invite tests/unit/test_own_key
FUZZERS += tests/fuzz/fuzz_invite
BATS_TESTS += tests/bats/models.bats
BATS_TESTS += tests/bats/join.bats tests/bats/join-netns.bats \
	tests/bats/differ.bats
EXTRA_DIST += tests/bats/join.bash
UNIT_TESTS += tests/unit/test_servers tests/unit/test_param_server
UNIT_TESTS += tests/unit/test_prefixes tests/unit/test_hiding
UNIT_TESTS += tests/unit/test_blob
FUZZERS += tests/fuzz/fuzz_state tests/fuzz/fuzz_rescue
UNIT_TESTS += tests/unit/test_grants
tests_unit_test_grants_SOURCES = tests/unit/test_grants.c src/client/grants.c \
	src/client/client.c src/client/lockstep.c src/client/memory.c src/client/signals.c
UNIT_TESTS += tests/unit/test_slot_state tests/unit/test_plan
UNIT_TESTS += tests/unit/test_member_state
UNIT_TESTS += tests/unit/test_gauge tests/unit/test_mesh tests/unit/test_survey
tests_unit_test_gauge_LDFLAGS = $(AM_LDFLAGS) \
	-Wl,--wrap=clock_now_ns,--wrap=conn_send_or_close
tests_unit_test_mesh_LDFLAGS = $(AM_LDFLAGS) \
	-Wl,--wrap=conn_get_own_host,--wrap=conn_send_or_close
tests_unit_test_survey_LDFLAGS = $(AM_LDFLAGS) \
	-Wl,--wrap=clock_now_ns,--wrap=conn_send_or_close \
	-Wl,--wrap=conn_get_peer,--wrap=coordinator_settle
BATS_TESTS += tests/bats/survey.bats
EXTRA_DIST += tests/bats/routes.bash
UNIT_TESTS += tests/unit/test_members
tests_unit_test_members_SOURCES = tests/unit/test_members.c \
	tests/unit/members/agent.c tests/unit/members/disk.c \
	tests/unit/members/faults.c tests/unit/members/hosts.c \
	tests/unit/members/net.c \
	tests/unit/members/referee.c tests/unit/members/rig.h \
	tests/unit/members/run.c tests/unit/members/script.c
tests_unit_test_members_LDFLAGS = $(AM_LDFLAGS) \
	-Wl,--wrap=clock_now_ns,--wrap=clock_boot_ns,--wrap=uv_queue_work \
	-Wl,--wrap=shm_attach_named,--wrap=shm_release,--wrap=machine_get_memory \
	-Wl,--wrap=snapshot_lend_program_state,--wrap=checkpoint_write \
	-Wl,--wrap=checkpoint_load,--wrap=checkpoint_read_program_state
UNIT_TESTS += tests/unit/test_node
FUZZERS += tests/fuzz/fuzz_node
NODES_NET = tests/unit/nodes/net.c tests/unit/nodes/net.h
tests_unit_test_node_SOURCES = tests/unit/test_node.c $(NODES_NET) \
	tests/unit/nodes/rig.c tests/unit/nodes/rig.h tests/unit/nodes/rounds.c
tests_unit_test_node_LDFLAGS = $(AM_LDFLAGS) \
	-Wl,--wrap=conn_send,--wrap=conn_send_or_close \
	-Wl,--wrap=conn_is_closing,--wrap=conn_close
tests_fuzz_fuzz_node_SOURCES = tests/fuzz/fuzz_node.c $(NODES_NET)
tests_fuzz_fuzz_node_LDFLAGS = $(tests_unit_test_node_LDFLAGS)
BATS_TESTS += tests/bats/routes.bats
BATS_TESTS += tests/bats/servers.bats tests/bats/servers-program.bats \
	tests/bats/servers-loss.bats \
	tests/bats/servers-lockstep.bats tests/bats/servers-traffic.bats
UNIT_TESTS += tests/unit/test_emulation tests/unit/test_worker \
	tests/unit/test_spin
UNIT_TESTS += tests/unit/test_event tests/unit/test_job tests/unit/test_store \
	tests/unit/test_sim tests/unit/test_checkpoint \
	tests/unit/test_checkpoint_crash tests/unit/test_checkpoint_writer
UNIT_TESTS += tests/unit/test_epoch_timer tests/unit/test_checkpoint_timer
UNIT_TESTS += tests/unit/test_aggregate tests/unit/test_lie
BATS_TESTS += tests/bats/liars.bats tests/bats/paper-programs.bats
UNIT_TESTS += tests/unit/test_repeat
UNIT_TESTS += tests/unit/test_freeze tests/unit/test_init_from
BATS_TESTS += tests/bats/init-from.bats
UNIT_TESTS += tests/unit/test_losses
EXTRA_DIST += tests/unit/network_rig.h
BATS_TESTS += tests/bats/losses.bats
UNIT_TESTS += tests/unit/test_shared
BATS_TESTS += tests/bats/shared.bats
EXTRA_DIST += tests/unit/run_fixture.h
BATS_TESTS += tests/bats/train.bats tests/bats/resume.bats \
	tests/bats/checkpoint.bats tests/bats/supervise.bats \
	tests/bats/cli.bats tests/bats/failures.bats \
	tests/bats/emulate.bats tests/bats/simulate.bats \
	tests/bats/reality.bats tests/bats/replay.bats
BATS_TESTS += tests/bats/hold.bats
EXTRA_DIST += tests/bats/jobs.bash tests/bats/hold.bash

# programs as workers
check_PROGRAMS += tests/tools/client
tests_tools_client_SOURCES = tests/tools/client.c $(libebsp_so_1_SOURCES)
tests_tools_client_LDADD =
check_PROGRAMS += tests/tools/shares
tests_tools_shares_SOURCES = tests/tools/shares.c $(libebsp_so_1_SOURCES)
tests_tools_shares_LDADD =
check_PROGRAMS += tests/tools/vast
tests_tools_vast_SOURCES = tests/tools/vast.c $(libebsp_so_1_SOURCES)
tests_tools_vast_LDADD =
UNIT_TESTS += tests/unit/test_dealer tests/unit/test_program tests/unit/test_levels
UNIT_TESTS += tests/unit/test_scaling
FUZZERS += tests/fuzz/fuzz_program
UNIT_TESTS += tests/unit/test_journal
BATS_TESTS += tests/bats/journal-store.bats tests/bats/recovery.bats
BATS_TESTS += tests/bats/waits.bats tests/bats/lone-worker.bats
BATS_TESTS += tests/bats/program.bats tests/bats/program-faults.bats \
	tests/bats/program-commands.bats tests/bats/program-models.bats
EXTRA_DIST += tests/bats/program.bash tests/bats/loops.bash

# the Python package, and the examples for "ebsp run"
PYTHON_TESTS = tests/bats/ddp.bats \
	tests/bats/python.bats tests/bats/python-faults.bats \
	tests/bats/python-examples.bats tests/bats/python-package.bats \
	tests/bats/python-models.bats
BATS_TESTS += $(PYTHON_TESTS) tests/bats/lockstep.bats \
	tests/bats/dealt-steps.bats \
	tests/bats/own-loops.bats \
	tests/bats/loop-metrics.bats \
	tests/bats/catching-up.bats \
	tests/bats/own-loops-cut.bats tests/bats/own-resume.bats \
	tests/bats/own-files.bats \
	tests/bats/split-calls.bats \
	tests/bats/auto-join.bats tests/bats/trainers.bats \
	tests/bats/followed.bats \
	tests/bats/batch-norm.bats tests/bats/launchers.bats \
	tests/bats/gathers.bats tests/bats/trainings.bats \
	tests/bats/grants.bats \
	tests/bats/planned.bats \
	tests/bats/windows.bats \
	tests/bats/loaders.bats tests/bats/tools.bats \
	tests/bats/divisors.bats tests/bats/draws.bats tests/bats/samplers.bats \
	tests/bats/limits.bats \
	tests/bats/lockstep-faults.bats tests/bats/lockstep-links.bats \
	tests/bats/lost-work.bats tests/bats/odd-states.bats tests/bats/soak.bats \
	tests/bats/lockstep-rest.bats tests/bats/newcomers.bats tests/bats/states.bats \
	tests/bats/lost-share.bats tests/bats/streams.bats tests/bats/ordinary.bats
EXTRA_DIST += tests/bats/python.bash tests/python tests/pytest tests/torch/tools \
	tests/programs
BATS_TESTS += tests/bats/readme-yolo.bats

# generated scripts
BATS_TESTS += tests/bats/generator.bats
EXTRA_DIST += tests/generator

# a stand-in for a GPU; its first test builds it into the user's cache
BATS_TESTS += tests/bats/standin.bats tests/bats/unlike.bats
EXTRA_DIST += tests/standin/README.md tests/standin/build.sh \
	tests/standin/standin.py tests/standin/standin.cpp \
	$(srcdir)/tests/standin/*.hpp

# formats of earlier versions
BATS_TESTS += tests/bats/stored.bats
EXTRA_DIST += tests/stored

# check
UNIT_TESTS += tests/unit/test_check
BATS_TESTS += tests/bats/check.bats

# chaos
UNIT_TESTS += tests/unit/test_chaos
FUZZERS += tests/fuzz/fuzz_script
BATS_TESTS += tests/bats/chaos.bats tests/bats/peers-chaos.bats

# view
UNIT_TESTS += tests/unit/test_models
UNIT_TESTS += tests/unit/test_metrics tests/unit/test_http tests/unit/test_top
BATS_TESTS += tests/bats/metrics.bats tests/bats/top.bats

# report
UNIT_TESTS += tests/unit/test_report tests/unit/test_overlap
BATS_TESTS += tests/bats/report.bats tests/bats/peers-views.bats
EXTRA_DIST += tests/bats/peers-events.bash tests/bats/peers-events.jsonl

# experiment
UNIT_TESTS += tests/unit/test_experiment tests/unit/test_stragglers
BATS_TESTS += tests/bats/bench.bats tests/bats/advise.bats
BATS_TESTS += tests/bats/bench-command.bats tests/bats/bench-run.bats

# the planner of windows
UNIT_TESTS += tests/unit/test_window tests/unit/test_window_scenes
EXTRA_DIST += tests/unit/window_rig.h

# zipline, balance
UNIT_TESTS += tests/unit/test_zipline tests/unit/test_balance \
	tests/unit/test_auto
tests_unit_test_balance_SOURCES = tests/unit/test_balance.c $(SPLIT_SOURCES)
UNIT_TESTS += tests/unit/test_shares tests/unit/test_lockstep
tests_unit_test_shares_SOURCES = tests/unit/test_shares.c src/client/cut.c
tests_unit_test_lockstep_SOURCES = tests/unit/test_lockstep.c src/client/cut.c
UNIT_TESTS += tests/unit/test_planned
tests_unit_test_planned_SOURCES = tests/unit/test_planned.c src/client/cut.c
UNIT_TESTS += tests/unit/test_machines
tests_unit_test_machines_SOURCES = tests/unit/test_machines.c src/client/cut.c
FUZZERS += tests/fuzz/fuzz_pushes
BATS_TESTS += tests/bats/auto.bats
BATS_TESTS += tests/bats/saved.bats tests/bats/zipline.bats

# build, manual
BATS_TESTS += tests/bats/policy-pages.bats tests/bats/complete.bats
BATS_TESTS += tests/bats/quickstart.bats tests/bats/first-run.bats \
	tests/bats/compiler.bats tests/bats/manual.bats \
	tests/bats/helpers.bats tests/bats/install.bats tests/bats/dist.bats \
	tests/bats/bundle.bats tests/bats/deb.bats
EXTRA_DIST += tests/legs.bash tests/skips tests/distro tests/roots \
	tests/newest-python tests/python.lock tests/tools/startup.py tests/README.md \
	tests/conda-python tests/tools/bytecode.pth tests/bats/arm.bats

# docs
BATS_TESTS += tests/bats/job-manual.bats tests/bats/run-manual.bats \
	tests/bats/examples.bats
EXTRA_DIST += tests/bats/job-keys tests/bats/advised-options
check_PROGRAMS += tests/tools/each
tests_tools_each_SOURCES = tests/tools/each.c
tests_tools_each_LDADD = $(LIBEBSP)

# hostile networks
RELAY = tests/tools/relay_pipe.c tests/tools/relay_pipe.h \
	tests/tools/relay_rule.c tests/tools/relay_rule.h
UNIT_TESTS += tests/unit/test_relay
tests_unit_test_relay_SOURCES = tests/unit/test_relay.c $(RELAY)
check_PROGRAMS += tests/tools/relay tests/tools/ssh-relay \
	tests/tools/strangers
tests_tools_relay_SOURCES = tests/tools/relay.c tests/tools/relay_conn.c \
	tests/tools/relay_conn.h $(RELAY)
tests_tools_relay_LDADD = $(LIBEBSP)
tests_tools_ssh_relay_SOURCES = tests/tools/ssh-relay.c
tests_tools_ssh_relay_LDADD = $(LIBEBSP)
tests_tools_strangers_SOURCES = tests/tools/strangers.c
tests_tools_strangers_LDADD = $(LIBEBSP)
BATS_TESTS += tests/bats/relay.bats tests/bats/strangers.bats \
	tests/bats/netns.bats tests/bats/cuts.bats tests/bats/many.bats
EXTRA_DIST += tests/tools/relay.bash tests/tools/sshd.bash \
	tests/tools/netns.bash

# naps at random; to preload, not a test
EXTRA_PROGRAMS += tests/tools/jitter.so
CLEANFILES += tests/tools/jitter.so
tests_tools_jitter_so_SOURCES = tests/tools/jitter.c
tests_tools_jitter_so_CFLAGS = $(PLUGIN_CFLAGS)
tests_tools_jitter_so_LDFLAGS = $(PLUGIN_LDFLAGS)
tests_tools_jitter_so_LDADD =

# processors, threads and memory that a run may use
BATS_TESTS += tests/bats/machine.bats
# file systems without locks; to preload
check_PROGRAMS += tests/tools/nolocks.so
tests_tools_nolocks_so_SOURCES = tests/tools/nolocks.c
tests_tools_nolocks_so_CFLAGS = $(PLUGIN_CFLAGS)
tests_tools_nolocks_so_LDFLAGS = $(PLUGIN_LDFLAGS)
tests_tools_nolocks_so_LDADD =
# a busy disk; to preload
check_PROGRAMS += tests/tools/slowdisk.so
tests_tools_slowdisk_so_SOURCES = tests/tools/slowdisk.c
tests_tools_slowdisk_so_CFLAGS = $(PLUGIN_CFLAGS)
tests_tools_slowdisk_so_LDFLAGS = $(PLUGIN_LDFLAGS)
tests_tools_slowdisk_so_LDADD =

# workers that fail or misbehave
UNIT_TESTS += tests/unit/test_push_limits
check_PROGRAMS += tests/tools/rogue
tests_tools_rogue_SOURCES = tests/tools/rogue.c tests/tools/rogue.h \
	tests/tools/rogue_deeds.c tests/tools/rogue_wire.c \
	tests/tools/rogue_wire.h
tests_tools_rogue_LDADD = $(LIBEBSP)
BATS_TESTS += tests/bats/rogue.bats tests/bats/rogue-silence.bats \
	tests/bats/faults.bats tests/bats/virtual-faults.bats
EXTRA_DIST += tests/tools/rogue.bash

LINT_TESTS = \
	tests/lint/tidy.sh tests/lint/cppcheck.sh tests/lint/shell.sh \
	tests/lint/python.sh tests/lint/headers.sh tests/lint/selftest.sh \
	tests/lint/layers.sh tests/lint/text.sh tests/lint/banned.sh \
	tests/lint/format.sh tests/lint/dist.sh

EXTRA_DIST += $(BATS_TESTS) $(LINT_TESTS) \
	tests/unit/csv_files.h tests/unit/alone.h tests/lint/assertions \
	tests/unit/tap.h tests/fuzz/corpus tests/timed tests/variant tests/suppressions \
	tests/lint/lint.bash tests/lint/hashes tests/lint/analyzer.h tests/bats/ebsp.bash \
	tests/bats/run-bats tests/bats/tagged tests/.clang-tidy

if FUZZING
LDADD = $(FUZZ_ENGINE) $(LIBEBSP)
else
check_LIBRARIES = tests/fuzz/libreplay.a
tests_fuzz_libreplay_a_SOURCES = tests/fuzz/replay.c
LDADD = tests/fuzz/libreplay.a $(LIBEBSP)
endif

# How a test is run.  None may hang: a C test is stopped by timeout(1), a BATS
# test by BATS itself.  Tests run beside each other, so OpenMP's threads that
# have nothing to do must not spin.
TAP_DRIVER = env AM_TAP_AWK='$(AWK)' bash $(srcdir)/tests/timed \
	$(SHELL) $(top_srcdir)/build-aux/tap-driver.sh
LOG_DRIVER = $(TAP_DRIVER)
LOG_COMPILER = timeout
AM_LOG_FLAGS = -k 5 $${EBSP_TEST_LIMIT:-300}
BATS_LOG_DRIVER = $(TAP_DRIVER)
BATS_LOG_COMPILER = $(SHELL) $(srcdir)/tests/bats/run-bats
SH_LOG_DRIVER = $(TAP_DRIVER)
SH_LOG_COMPILER = bash
SUPPRESSIONS = $(abs_top_srcdir)/tests/suppressions
AM_TESTS_ENVIRONMENT = \
	EBSP_SRCDIR='$(abs_top_srcdir)' EBSP_BUILDDIR='$(abs_top_builddir)' \
	EBSP='$(abs_top_builddir)/ebsp$(EXEEXT)' \
	CC='$(filter-out ccache,$(CC))' \
	EBSP_SANITIZE='$(filter -fsanitize=%,$(SAN_CFLAGS))' \
	EBSP_SHARED="$${EBSP_SHARED:-$(abs_top_srcdir)/../shared}" \
	NN_TESTS='$(NN_TESTS)' \
	OMP_WAIT_POLICY="$${OMP_WAIT_POLICY:-passive}" \
	ASAN_OPTIONS="$${ASAN_OPTIONS:-detect_stack_use_after_return=1}" \
	LSAN_OPTIONS="$${LSAN_OPTIONS:-suppressions=$(SUPPRESSIONS)/lsan}" \
	TSAN_OPTIONS="$${TSAN_OPTIONS:-suppressions=$(SUPPRESSIONS)/tsan}" \
	UBSAN_OPTIONS="$${UBSAN_OPTIONS:-print_stacktrace=1}"; \
	export EBSP_SRCDIR EBSP_BUILDDIR EBSP CC EBSP_SHARED NN_TESTS \
	EBSP_SANITIZE OMP_WAIT_POLICY \
	ASAN_OPTIONS LSAN_OPTIONS TSAN_OPTIONS UBSAN_OPTIONS;

# Parts of `make check`, from the shortest on.  Variants, which set EBSP_VARIANT,
# leave out what the plain build has shown.
UNIT_PART = `test -n '$(EBSP_VARIANT)' || echo tests/pytest/run.sh tests/unit/nn_avx2.sh` \
	$(UNIT_TESTS) $(FUZZERS)
# In check-alone these also assert that something happens before a time limit.
TIMED_UNIT_TESTS = tests/unit/test_child tests/unit/test_conn \
	tests/unit/test_handshake tests/unit/test_http
check-unit:
	$(MAKE) check TEST_SUITE_LOG=check-unit.log TESTS="$(UNIT_PART)"
check-sse41:
	$(MAKE) check TEST_SUITE_LOG=$@.log TESTS=tests/unit/nn_sse41.sh

# The main commands on one machine, and the tests that a new option, key or event
# must be added to.  Together with the unit tests they must stay below two minutes
# on two cores.
QUICK_TESTS = tests/bats/cli.bats tests/bats/train.bats tests/bats/stored.bats \
	tests/bats/resume.bats tests/bats/predict.bats tests/bats/manual.bats \
	tests/bats/policy.bats tests/bats/saved.bats tests/bats/simulate.bats \
	tests/bats/table.bats tests/bats/hosts.bats tests/bats/complete.bats \
	tests/bats/run-manual.bats tests/lint/layers.sh
check-quick:
	$(MAKE) check TEST_SUITE_LOG=check-quick.log \
		TESTS='$(QUICK_TESTS) $(UNIT_TESTS) $(FUZZERS)'

# Long tests begin first, so that none of them runs alone at the end.
LONG_TESTS = tests/bats/auto-join.bats tests/bats/trainers.bats \
	tests/bats/lockstep-faults.bats tests/bats/generator.bats \
	tests/bats/lost-work.bats tests/bats/stored.bats tests/bats/bench.bats \
	tests/bats/quickstart.bats tests/bats/manual.bats tests/bats/run-manual.bats \
	tests/bats/install.bats tests/bats/machine.bats tests/bats/standin.bats \
	tests/bats/streams.bats tests/bats/ordinary.bats
LONG_TESTS += tests/bats/faults.bats tests/bats/chaos.bats tests/bats/peers.bats \
	tests/bats/examples.bats tests/bats/rogue.bats tests/bats/ssh.bats \
	tests/bats/cuts.bats tests/bats/data-fetch.bats tests/bats/job-manual.bats \
	tests/bats/torch.bats tests/bats/check.bats tests/bats/few-sync.bats \
	tests/bats/links.bats tests/bats/slurm.bats tests/bats/ctl.bats \
	tests/bats/strangers.bats tests/bats/rogue-silence.bats \
	tests/bats/netns.bats tests/bats/peers-chaos.bats
LONG_TESTS += tests/bats/tools.bats $(PYTHON_TESTS)
BATS_IN_ORDER = $(LONG_TESTS) $(filter-out $(LONG_TESTS),$(BATS_TESTS))

# End-to-end tests need neither the unit tests nor the fuzz targets to be built.
TEST_TOOLS = $(filter-out tests/unit/% tests/fuzz/%,$(check_PROGRAMS))

# Runs the end-to-end cases that $tags and EBSP_BATS_TAGS both select, and the
# tests in $also.
CHECK_TAGGED = tags=$$tags$${EBSP_BATS_TAGS:+,$$EBSP_BATS_TAGS} && \
	files=`cd $(srcdir) && tests/bats/tagged "$$tags" $(BATS_IN_ORDER)` && \
	EBSP_BATS_TAGS=$$tags $(MAKE) check TEST_SUITE_LOG=$@.log \
		TESTS="$$files $${also:-}" check_PROGRAMS='$(TEST_TOOLS)'
check-together:
	+tags='!alone,!slow' && $(CHECK_TAGGED)
check-alone: $(TIMED_UNIT_TESTS)
	+export EBSP_TEST_ALONE=1 && tags=alone && also='$(TIMED_UNIT_TESTS)' && \
	$(CHECK_TAGGED) -j1
check-slow:
	+export EBSP_TEST_LIMIT=$${EBSP_TEST_LIMIT:-900} && tags='slow,!large,!programs' && $(CHECK_TAGGED)
check-large:
	+export EBSP_TEST_LIMIT=$${EBSP_TEST_LIMIT:-1800} && tags=large && $(CHECK_TAGGED) -j1
check-generated: all tests/tools/restless.so
	"`$(srcdir)/tests/newest-python --default`" \
		$(srcdir)/tests/generator/generate.py --build .
PROGRAMS_MEASURE = $(srcdir)/tests/programs/measure.py --ebsp ebsp --folder programs
check-programs: all
	rm -rf programs
	$(PROGRAMS_MEASURE) $(PROGRAMS_FLAGS)
	$(PROGRAMS_MEASURE) --kill --resume litgpt swift yolo-detect
	+tags=programs && $(CHECK_TAGGED)
# These tests only read sources, so another PyTorch cannot change their results.
NO_SOURCE_TESTS = not (test_structure.py or test_troubleshooting.py or test_generator.py)
check-python:
	+also=tests/pytest/run.sh $(MAKE) check-together BATS_IN_ORDER="`cd $(srcdir) && \
		grep -lE '^load python|use_python|python_in_path' $(BATS_IN_ORDER) | xargs`"
check-version:
	+tags=versions && also=tests/pytest/run.sh && $(CHECK_TAGGED)
check-scripts:
	+tags='torches,!heavy' && $(CHECK_TAGGED)
# The tests of test_releases.py that are marked alter the methods of the locked trainers.
check-older-torch:
	+export PYTEST_ADDOPTS='-k "$(NO_SOURCE_TESTS) and not (test_releases.py and newest)"' && \
	tags=torches && also=tests/pytest/run.sh && $(CHECK_TAGGED)
check-system:
	status=0; \
	$(MAKE) check-together || status=$$?; \
	$(MAKE) check-alone || status=$$?; \
	exit $$status
check-live:
	EBSP_BATS_TAGS=live $(MAKE) check-system

# Lints look at the source only, so nothing is built for them.
lint:
	rm -f lint.log $(LINT_TESTS:.sh=.log) $(LINT_TESTS:.sh=.trs)
	$(MAKE) TESTS='$(LINT_TESTS)' TEST_SUITE_LOG=lint.log lint.log
# clang-tidy with the whole budget that its static analyzer has by default.
lint-deep:
	EBSP_TIDY_NODES=225000 $(MAKE) lint LINT_TESTS=tests/lint/tidy.sh

# The same tests on other builds, each in a folder below variants/.
VARIANT = MAKE='$(MAKE)' bash $(srcdir)/tests/variant
CLANG = CC='$(strip $(filter ccache,$(CC)) clang-22)'
SANITIZED = CC='$(CC)' CFLAGS='-O1 -g1' --enable-sanitizers
ASAN_SYSTEM = $(VARIANT) asan check-together $(SANITIZED)=address,undefined
check-clang:
	+$(VARIANT) clang check-unit $(CLANG) CFLAGS=-O2
check-asan:
	+$(VARIANT) asan check-unit $(SANITIZED)=address,undefined
check-asan-live:
	+EBSP_BATS_TAGS=sanitized $(ASAN_SYSTEM)
check-asan-system:
	+EBSP_BATS_TAGS='!heavy,!plain' $(ASAN_SYSTEM)
check-asan-heavy:
	+EBSP_BATS_TAGS='heavy,!plain' $(ASAN_SYSTEM)
check-tsan:
	+$(VARIANT) tsan check-unit $(SANITIZED)=thread
# Under valgrind no tuning of convolutions ends within its limit of time, and
# /proc/self/exe, by which ebsp starts and knows its processes, is valgrind.
# Long runs of vector instructions exhaust its memory unless it translates them
# in short blocks.  The suppressions for generated code would also hide a buffer
# of ours that is too short for oneDNN, so only the tests that need them get them.
NOT_FOR_VALGRIND = %/test_tuning %/test_launch %/test_chaos
WITH_SUPPRESSIONS = $(addprefix tests/unit/test_,tokenizer gradients layers reference)
VALGRIND = valgrind -q --error-exitcode=99 --leak-check=full \
	--errors-for-leak-kinds=definite --vex-guest-max-insns=25 \
	--suppressions=$(SUPPRESSIONS)/valgrind
check-valgrind:
	$(MAKE) check EBSP_TEST_LIMIT=3600 TEST_SUITE_LOG=check-valgrind.log \
		TESTS='$(filter-out $(NOT_FOR_VALGRIND) $(WITH_SUPPRESSIONS),$(UNIT_TESTS))' \
		LOG_FLAGS='$(VALGRIND)'
	$(MAKE) check EBSP_TEST_LIMIT=3600 TEST_SUITE_LOG=check-valgrind-generated.log \
		TESTS='$(WITH_SUPPRESSIONS)' \
		LOG_FLAGS='$(VALGRIND) --suppressions=$(SUPPRESSIONS)/valgrind-generated'
# Every fuzz target looks for new inputs for FUZZ_SECONDS, in a build with
# libFuzzer.  What it finds goes to findings/ of that build.
FUZZ_SECONDS = 60
check-fuzz:
if FUZZING
	$(MAKE) $(FUZZERS)
	@for fuzzer in $(FUZZERS); do \
	    name=$${fuzzer##*/fuzz_}; $(MKDIR_P) findings/$$name && \
	    $$fuzzer -max_total_time=$(FUZZ_SECONDS) -print_final_stats=1 \
	        -artifact_prefix=findings/$$name- findings/$$name \
	        $(srcdir)/tests/fuzz/corpus/$$name || exit 1; \
	done
else
	+$(VARIANT) fuzz check-fuzz $(CLANG) CFLAGS='-O1 -g1' --enable-fuzzing
endif
# What a release holds, one path per line, for dist.sh.
print-dist:
	@for file in $(DISTFILES); do echo "$${file#$(srcdir)/}"; done
print-prefix:
	@echo '$(prefix)'
.PHONY: check-unit check-quick check-together check-alone check-slow check-generated \
	check-python check-system check-live check-clang check-asan \
	check-large check-version check-sse41 check-asan-live check-asan-system check-asan-heavy \
	check-tsan check-valgrind check-fuzz lint lint-deep print-dist print-prefix \
	check-programs check-scripts check-older-torch

CLEANFILES += check-unit.log check-quick.log check-together.log \
	check-alone.log check-slow.log check-valgrind.log \
	check-valgrind-generated.log check-large.log check-version.log \
	check-sse41.log check-scripts.log check-older-torch.log check-programs.log \
	lint.log $(LINT_TESTS:.sh=.log) $(LINT_TESTS:.sh=.trs)
distclean-local:
	rm -rf variants findings generated programs tests/standin/built

# A policy that changes the shares of programs in lockstep in every round.
check_PROGRAMS += tests/tools/restless.so
tests_tools_restless_so_SOURCES = tests/tools/restless.c
tests_tools_restless_so_CFLAGS = $(PLUGIN_CFLAGS)
tests_tools_restless_so_LDFLAGS = $(PLUGIN_LDFLAGS)
tests_tools_restless_so_LDADD =

# A policy that changes the precision of its orders.
check_PROGRAMS += tests/tools/precisions.so
tests_tools_precisions_so_SOURCES = tests/tools/precisions.c
tests_tools_precisions_so_CFLAGS = $(PLUGIN_CFLAGS)
tests_tools_precisions_so_LDFLAGS = $(PLUGIN_LDFLAGS)
tests_tools_precisions_so_LDADD =
