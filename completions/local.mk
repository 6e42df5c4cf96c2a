# SPDX-License-Identifier: Apache-2.0
# Where each shell looks for what completes `ebsp` (src/cmd/complete/complete.c answers).
bashcompletiondir = $(datadir)/bash-completion/completions
dist_bashcompletion_DATA = completions/bash/ebsp
zshcompletiondir = $(datadir)/zsh/site-functions
dist_zshcompletion_DATA = completions/zsh/_ebsp
fishcompletiondir = $(datadir)/fish/vendor_completions.d
dist_fishcompletion_DATA = completions/fish/ebsp.fish
