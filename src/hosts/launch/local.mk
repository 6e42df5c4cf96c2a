# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/hosts/launch/activity.c src/hosts/launch/activity.h \
	src/hosts/launch/answers.c \
	src/hosts/launch/command.c \
	src/hosts/launch/delays.c \
	src/hosts/launch/explain.c \
	src/hosts/launch/expand.c src/hosts/launch/expand.h \
	src/hosts/launch/gate.c src/hosts/launch/gate.h \
	src/hosts/launch/guard.c src/hosts/launch/guard.h \
	src/hosts/launch/hosts.c src/hosts/launch/hosts.h \
	src/hosts/launch/hosts_read.c \
	src/hosts/launch/hosts_write.c \
	src/hosts/launch/jump.c src/hosts/launch/jump.h \
	src/hosts/launch/launch.c src/hosts/launch/launch.h \
	src/hosts/launch/piped.c src/hosts/launch/piped.h \
	src/hosts/launch/proc.c src/hosts/launch/proc.h \
	src/hosts/launch/proc_tcp.c \
	src/hosts/launch/process.h \
	src/hosts/launch/remote.c src/hosts/launch/remote.h \
	src/hosts/launch/reports.c \
	src/hosts/launch/retries.c \
	src/hosts/launch/route.c src/hosts/launch/route.h \
	src/hosts/launch/send/block.c \
	src/hosts/launch/send/bundle.c src/hosts/launch/send/bundle.h \
	src/hosts/launch/send/claim.c src/hosts/launch/send/claim.h \
	src/hosts/launch/send/content.c \
	src/hosts/launch/send/copies.c \
	src/hosts/launch/send/copy.c src/hosts/launch/send/copy.h \
	src/hosts/launch/send/environment.c src/hosts/launch/send/environment.h \
	src/hosts/launch/send/fetch.h \
	src/hosts/launch/send/fetcher.c \
	src/hosts/launch/send/giver.c \
	src/hosts/launch/send/glibc.c \
	src/hosts/launch/send/glibc_names.h \
	src/hosts/launch/send/git.c \
	src/hosts/launch/send/install.c \
	src/hosts/launch/send/limit.c \
	src/hosts/launch/send/list.c src/hosts/launch/send/outputs.c \
	src/hosts/launch/send/manifest.c src/hosts/launch/send/manifest.h \
	src/hosts/launch/send/names.c \
	src/hosts/launch/send/offer.c \
	src/hosts/launch/send/outcome.c \
	src/hosts/launch/send/owner.c src/hosts/launch/send/owner.h \
	src/hosts/launch/send/place.c src/hosts/launch/send/place.h \
	src/hosts/launch/send/receiver.c \
	src/hosts/launch/send/record.c src/hosts/launch/send/record.h \
	src/hosts/launch/send/request.c src/hosts/launch/send/request.h \
	src/hosts/launch/send/send.h \
	src/hosts/launch/send/sender.c \
	src/hosts/launch/send/takeover.c \
	src/hosts/launch/session/far.c \
	src/hosts/launch/session/far_socket.c \
	src/hosts/launch/session/far_socket.h \
	src/hosts/launch/session/frames.c src/hosts/launch/session/frames.h \
	src/hosts/launch/session/login.c src/hosts/launch/session/login.h \
	src/hosts/launch/session/near.c \
	src/hosts/launch/session/relay.c src/hosts/launch/session/relay.h \
	src/hosts/launch/session/session.h \
	src/hosts/launch/session/stream.c src/hosts/launch/session/stream.h \
	src/hosts/launch/session/watch.c src/hosts/launch/session/watch.h \
	src/hosts/launch/scratch.c src/hosts/launch/scratch.h \
	src/hosts/launch/slurm.c src/hosts/launch/slurm.h \
	src/hosts/launch/slurm_gpus.c \
	src/hosts/launch/srun.c src/hosts/launch/srun.h \
	src/hosts/launch/ssh.c src/hosts/launch/ssh.h \
	src/hosts/launch/ssh_path.c src/hosts/launch/ssh_path.h \
	src/hosts/launch/train_process.c src/hosts/launch/train_process.h \
	src/hosts/launch/turns.c
