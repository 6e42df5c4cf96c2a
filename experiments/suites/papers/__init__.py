# SPDX-License-Identifier: Apache-2.0
"""The experiments of docs/papers.md, one module for each mechanism."""
