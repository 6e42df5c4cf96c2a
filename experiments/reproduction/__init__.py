# SPDX-License-Identifier: Apache-2.0
"""The parts of `reproduce`, which makes docs/reproduction.md."""
