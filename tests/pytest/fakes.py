# SPDX-License-Identifier: Apache-2.0
"""What the tests put in place of the client library and the other workers."""
import ctypes

from ebsp import _tree


def send(tree):
    """What another worker receives of it."""
    return _tree.unpack(memoryview(b"".join(
        ctypes.string_at(part.address, part.size)
        for part in _tree.pack(tree))))


def divide(limits, samples, least=1):
    """Like Client.cut: by the shares, and within the limits."""
    counts = [0] * len(limits)
    for _ in range(samples):
        free = [i for i, (share, most) in enumerate(limits)
                if share and counts[i] < (most or samples)]
        if free:
            counts[min(free, key=lambda i: counts[i] / limits[i][0])] += 1
    return counts


def draw_shares(rng, ranks):
    """Rank, share and limit of each member. The first one has a share."""
    return tuple((rank, rng.randint(rank == 0, 9), 0) for rank in range(ranks))


def read_ahead(batches, lag, deliver, exhaust):
    """Yields each mini-batch when `lag` further ones have been delivered."""
    for i in range(len(batches) + lag):
        if i < len(batches):
            deliver(batches[i])
        else:
            exhaust()
        if i >= lag:
            yield batches[i - lag]


class Group:
    """Worker 0. `others` has what the other workers give to a gather."""

    rank = n_departures = 0

    def __init__(self, *others):
        self.others, self.warnings = others, []

    def gather(self, what, value, flags=0):
        return dict(enumerate([value, *self.others]))

    def warn(self, text):
        self.warnings.append(text)

    warn_of_obstacle = warn

    def differ(self, cause, advice="", can_check=True):
        self.warn(f"{cause}: {advice}")

    doubt = differ

    def judge(self, kind, reason="", can_check=True):
        """No summary is kept."""
