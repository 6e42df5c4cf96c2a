# SPDX-License-Identifier: Apache-2.0
"""A replay gets what the script has read, and the tensors of its variables."""
import contextlib
import copy
from dataclasses import dataclass
from types import SimpleNamespace

import numpy
import pytest

torch = pytest.importorskip("torch", reason="needs: torch")

from ebsp import _abi, _tree  # noqa: E402
from ebsp._journal import journal, paths, variables  # noqa: E402
from ebsp._journal.pages import Reader, Writer  # noqa: E402
from ebsp._patch import names  # noqa: E402
from ebsp._skip import averages  # noqa: E402
from ebsp._state.torch import checksums  # noqa: E402
from ebsp._state.torch.tensors import Tensors  # noqa: E402


class Run:
    """Stores the journal as the coordinator does, and gives small pieces."""

    def __init__(self):
        self.data = b""

    def write_journal(self, offset, data):
        assert offset <= len(self.data)
        self.data = self.data[:offset] + data

    def read_journal(self, offset):
        return self.data[offset:offset + 100]


def play(run, script, is_replay):
    """Returns what the script returns in two turns, and the missed reads."""
    misses, results = [], []
    with (contextlib.ExitStack() as scope,
          pytest.MonkeyPatch.context() as patch):
        patch.setattr(journal, "_trainings", iter([0]))
        book = journal.Journal(run)
        with names.until(scope):
            book.watch(SimpleNamespace(
                is_in_script=lambda: True, is_replaying=lambda: is_replay,
                await_turn=lambda: None, note_miss=lambda: misses.append(1)))
        for turn in range(2):
            book.begin_turn(turn)
            results.append(script(torch.tensor([0, 0] if is_replay
                                               else [turn + 1, 7])))
            book.end_turn(not is_replay, leads=not is_replay)
    return results, len(misses)


def change_list(x):
    values = x.tolist()
    values.append(len(values))
    return values


def change_array(x):
    values = x.numpy()
    values += 1
    return list(values)


@pytest.mark.parametrize("script", [
    lambda x: [y.item() for y in x], lambda x: float(x[0]),
    lambda x: int(x[1]), lambda x: bool(x[0]), lambda x: list(range(x[0])),
    lambda x: 7 in x, lambda x: x.equal(0 * x), lambda x: f"{x[0] / 2:.2f}",
    str, lambda x: str((x[0] / 0).item()), lambda x: list(numpy.asarray(x)),
    lambda x: numpy.mean(list(x)), change_list, change_array])
def test_a_replay_reads_what_the_lead_has_read(script):
    run = Run()
    true, _ = play(run, script, False)
    assert play(run, script, True) == (true, 0)
    assert play(Run(), script, True)[0] != true


def test_a_read_that_the_lead_has_not_made_spoils_no_other():
    def script(x):
        if logs:
            x[1].item()
        return x[0].item()

    run, logs = Run(), False
    play(run, script, False)
    logs = True
    assert play(run, script, True) == ([1, 2], 2)


def test_large_reads_leave_room_for_small_ones(monkeypatch):
    def script(x):
        return x.repeat(100).numpy().sum(), x[0].item()

    monkeypatch.setattr(journal, "_LARGE_LIMIT", 2500)
    play(run := Run(), script, False)
    assert play(run, script, True) == ([(800, 1), (0, 2)], 1)


def test_the_journal_ends_at_its_limit(monkeypatch):
    def script(x):
        return x[0].item()

    monkeypatch.setattr(_abi, "JOURNAL_LIMIT", 150)
    play(run := Run(), script, False)
    assert 0 < len(run.data) <= 150
    assert play(run, script, True) == ([1, 0], 1)


def test_each_turn_is_stored_once_whoever_leads(trials):
    """A lead may be lost before it has sent its last turns, and the run may
    return to a checkpoint."""
    for random in trials:
        run, expected, turn = Run(), {}, 0
        lead, member = Writer(run), Writer(run)
        for version in range(40):
            expected[turn] = random.choice([None, {0: [version]}])
            for writer in lead, member:
                writer.keep(turn, expected[turn])
            turn += 1
            if random.random() < 0.1:
                lead, member = member, Writer(run)
            lead.send(turn)
            if random.random() < 0.1:
                turn = random.randint(0, turn)
                lead, member = Writer(run), Writer(run)
                lead.send(turn)
        reader = Reader(run)
        assert [reader.find(x) for x in range(41)] == [
            expected[x] if x < turn else None for x in range(41)]


def test_a_damaged_journal_gives_true_pages_or_none(trials):
    writer = Writer(whole := Run())
    for turn in range(8):
        writer.keep(turn, {0: [turn]})
    writer.send(8)
    for random in trials:
        run, at = Run(), random.randrange(len(whole.data))
        run.data = (whole.data[:at] + random.randbytes(random.randrange(9))
                    + whole.data[at + random.choice([1, 8, 10_000]):])
        reader = Reader(run)
        assert all(reader.find(x) in (None, {0: [x]}) for x in range(8))


# ---- variables ----

class Counting(torch.nn.Linear):
    n_calls = 0


@dataclass(slots=True)
class Best:
    weights: list


class Script:
    """Its attributes are the variables of a process that has joined."""

    def __init__(self):
        torch.manual_seed(0)
        self.model = Counting(3, 2)
        self.opt = torch.optim.Adam(self.model.parameters())
        self.data = torch.randn(10, 3)
        self.samples = list(torch.randn(2000, 3))
        self.buffer = torch.zeros(4, 2)[:, 1]
        self.mean = copy.deepcopy(self.model)
        self.alias = self.mean.state_dict()
        self.tensors = Tensors(self.model, [self.opt])

    def train(self, value):
        self.model(self.data).sum().backward()
        self.opt.step()
        self.model.n_calls = value
        self.buffer.fill_(value)
        self.mean.weight.data.fill_(value)
        self.rows = self.data[value:value + 4]
        self.best = {"a": Best([torch.full((2, 3), float(value))])}
        self.loss = self.model(self.data).sum() * 0 + value
        self.checkpoint = self.model.state_dict(), self.opt.state_dict()


@pytest.fixture
def join(monkeypatch):
    """Returns a script and its variables, which are those of the process."""
    def join():
        script = Script()
        monkeypatch.setattr(paths._objects, "read_frames",
                            lambda with_installed: {"main": vars(script)})
        table = vars(script).pop("tensors")
        return script, variables.Variables(
            table, [script.opt], lambda path: "temporary" in path)

    return join


def save(join, value):
    lead, own = join()
    lead.train(value)
    return _tree.unpack(memoryview(_tree.join(_tree.pack(own.save()))))


def test_a_state_has_only_what_the_training_has_changed(join):
    assert {paths.name_variable(path) for path, _ in save(join, 5)["tensors"]
            } == {"alias", "buffer", "rows", "best", "loss"}


def test_the_look_for_copies_waits_for_no_other_tensor(join, monkeypatch):
    script, own = join()
    script.labels, read = torch.zeros(7), set()
    with monkeypatch.context() as patch:
        patch.setattr(variables, "checksum", lambda x: (
            read.add(x.shape), checksums.checksum(x))[1])
        assert not own.has_copies()
    assert read == {script.model.weight.shape, script.samples[0].shape}
    script.train(5)
    assert own.has_copies() and own.has_copies(own.save())


def test_a_replay_gets_the_tensors_and_keeps_its_data(join):
    saved = save(join, 5)
    script, own = join()
    data = script.data.clone()
    script.train(1)
    whole = script.buffer.as_strided([4, 2], [2, 1], 0)
    assert own.load(saved) == []
    assert whole.tolist() == [[0, 5]] * 4
    assert script.model.n_calls == script.loss == 5
    for x in (script.mean.weight, script.alias["weight"],
              script.best["a"].weights[0]):
        assert x.eq(5).all()
    assert script.rows.equal(data[5:9]) and script.data.equal(data)


def test_a_variable_that_one_side_lacks_is_named(join):
    saved = save(join, 5)
    script, own = join()
    script.train(1)
    script.other = vars(script).pop("best")
    assert own.load(saved) == [("best", True), ("other", True)]


def test_past_the_limit_only_copies_of_the_model_are_stored(join, monkeypatch):
    monkeypatch.setattr(variables, "_MOST_BYTES", 8)
    saved = save(join, 5)
    script, own = join()
    script.train(1)
    assert set(own.load(saved)) == {("buffer", False), ("rows", False)}


def test_a_state_from_within_a_step_lacks_what_its_passes_change(join):
    script, own = join()
    script.train(1)
    own.note_pass(is_first=True)
    script.rows = script.rows + 1
    script.buffer += 1
    own.note_pass(is_first=False)
    assert {paths.name_variable(path) for path, _ in own.save(True)["tensors"]
            } == {"alias", "best", "loss"}


def test_a_replay_does_not_miss_what_a_pass_had_as_at_the_join(join):
    def make_passes(change):
        script, own = join()
        script.train(1)
        own.note_pass(is_first=True)
        script.rows = script.rows + 1
        script.data = script.data + change
        own.note_pass(is_first=False)
        return own

    saved = make_passes(0).save(True)
    assert make_passes(1).load(saved) == []


def test_temporary_files_go_to_the_replay_s_folder(join, tmp_path_factory):
    def train(text):
        script, own = join()
        script.folder = tmp_path_factory.mktemp("temporary")
        (script.folder / "best").write_text(text)
        return script.folder, own

    saved = train("true")[1].save()
    saved["files"].append((saved["files"][0][0], "../other", torch.ones(1)))
    folder, own = train("false")
    assert own.load(saved) == [("folder", True)]
    assert (folder / "best").read_text() == "true"
    assert not (folder.parent / "other").exists()


def test_the_average_of_an_older_checkpoint_is_loaded():
    class Average(torch.optim.swa_utils.AveragedModel):
        pass

    model = torch.nn.Linear(3, 2)
    average = Average(model)
    stored = [torch.tensor(9), torch.ones(2, 3), torch.ones(2)]
    averages.load({"Average": stored}, Tensors(
        model, [torch.optim.SGD(model.parameters(), 1)]))
    assert average.n_averaged == 9 and average.module.weight.eq(1).all()
    assert not model.weight.eq(1).any()
