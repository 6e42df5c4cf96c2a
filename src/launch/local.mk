# SPDX-License-Identifier: Apache-2.0
libebsp_a_SOURCES += \
	src/launch/command.c \
	src/launch/explain.c \
	src/launch/expand.c src/launch/expand.h \
	src/launch/guard.c src/launch/guard.h \
	src/launch/hosts.c src/launch/hosts.h \
	src/launch/hosts_read.c \
	src/launch/jump.c src/launch/jump.h \
	src/launch/launch.c src/launch/launch.h \
	src/launch/piped.c src/launch/piped.h \
	src/launch/proc.c src/launch/proc.h \
	src/launch/proc_tcp.c \
	src/launch/process.h \
	src/launch/remote.c src/launch/remote.h \
	src/launch/route.c src/launch/route.h \
	src/launch/send/block.c \
	src/launch/send/bundle.c src/launch/send/bundle.h \
	src/launch/send/git.c \
	src/launch/send/install.c \
	src/launch/send/list.c \
	src/launch/send/manifest.c src/launch/send/manifest.h \
	src/launch/send/receiver.c \
	src/launch/send/send.h \
	src/launch/send/sender.c \
	src/launch/slurm.c src/launch/slurm.h \
	src/launch/slurm_gpus.c \
	src/launch/srun.c src/launch/srun.h \
	src/launch/ssh.c src/launch/ssh.h \
	src/launch/ssh_path.c src/launch/ssh_path.h \
	src/launch/train_process.c src/launch/train_process.h \
	src/launch/tunnel.c src/launch/tunnel.h \
	src/launch/tunnel_frames.c src/launch/tunnel_frames.h
