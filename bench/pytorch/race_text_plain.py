# SPDX-License-Identifier: Apache-2.0
"""A script with ebsp's two lines that trains a GPT, for race_links.py."""
import os

import ebsp.torch as ebsp
from race_text import Training
from race_work import EPOCHS


def main() -> None:
    t = Training(int(os.environ.get("EBSP_RANK", 0)))
    loader = ebsp.join(t.model, t.opt, t.loader)
    for _ in range(EPOCHS):
        for windows, in loader:
            t.opt.zero_grad()
            loss = t.model(windows)
            t.machine.compute(len(windows))
            loss.backward()
            t.opt.step()
            t.schedule.step()
            t.machine.count(len(windows))
        t.evaluate()


if __name__ == "__main__":
    main()
