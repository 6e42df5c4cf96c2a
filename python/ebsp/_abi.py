# SPDX-License-Identifier: Apache-2.0
"""<ebsp/client.h> for ctypes; ebsp-client(3) explains the fields."""
import os
from ctypes import (CDLL, POINTER, Structure, c_char, c_char_p, c_double,
                    c_int64, c_uint8, c_uint32, c_uint64, c_void_p)

from ._error import PACKAGE, Error

SONAME = "libebsp.so.1"
CLIENT_ABI_MINOR = 18

OK, AGAIN, END, FAILED, LOST = 0, 2, 3, -1, -2
TENSOR_TRAINED, TENSOR_LEVEL = 0, 1
PRECISION_FLOAT32, PRECISION_BFLOAT16, PRECISION_FLOAT16 = 0, 1, 2
OPTIMIZER_OWN, OPTIMIZER_SGD, OPTIMIZER_ADAM, OPTIMIZER_ADAMW = 0, 1, 2, 3
ORDER_KEEP, ORDER_LOCAL, ORDER_OVER, ORDER_FRESH = 1, 2, 4, 8
MAX_ADDENDS = 1024
MAX_NOTICE = 8000
JOURNAL_LIMIT = 256 << 20
SKETCH_SIZE = 16
MAX_SOURCES = 4096
START_MOVING_SUMS, START_RESCUES, START_WHOLE_STEPS = 1, 2, 4
(COLLECT_ENTER, COLLECT_STEP, COLLECT_PLAIN, COLLECT_STATE,
 COLLECT_END) = 1, 2, 3, 4, 5
(COLLECT_UNTIMED, COLLECT_RESEND, COLLECT_TO_ALL, COLLECT_BY_USER,
 COLLECT_IN_EPOCH, COLLECT_IF_FIRST, COLLECT_MOVES,
 COLLECT_LAST) = 1, 2, 4, 8, 16, 32, 64, 128
COLLECT_WHOLE, COLLECT_MAY_HAND_OVER, COLLECT_EARLY = 256, 512, 1024
COLLECT_ONLY_SAVES, COLLECT_HAS_SAVED, COLLECT_TRIAL = 2048, 4096, 8192
COLLECT_OPTIONAL, COLLECT_NARROW = 16384, 1 << 23
COLLECT_PREPARES = RESULT_WANTS_PLACE = 1 << 24
COLLECT_IF_SOON = RESULT_ABANDONED = 1 << 25
COLLECT_UNSAVED = 1 << 19
COLLECT_GOES_ON, COLLECT_BEGINS = 1 << 29, 1 << 30
MEMBER_LEADS, MEMBER_CALLED = 1, 2
COLLECT_MAPS, COLLECT_ASKS_ROOM, COLLECT_IN_PASS = 1 << 26, 1 << 27, 1 << 28
STATE_ABSENT, STATE_IF_ROOM = 255, 1
(RESULT_OUT, RESULT_ASTRAY, RESULT_BEHIND, RESULT_STATE, RESULT_WANTS_STATE,
 RESULT_OVER, RESULT_REMOTE,
 RESULT_WANTS_STATE_LATER) = 1, 2, 4, 8, 16, 32, 64, 128
RESULT_TAKES_LEAD, RESULT_ONLY_SAVES, RESULT_FEW_PARTS = 256, 512, 1024
RESULT_NO_CUTS = 32768
REPORT_SPLITS, RESULT_SPLITS, RESULT_SAVED = 34, 1 << 26, 1 << 27
RESULT_NO_WAY_BACK = 1 << 28
RESULT_LEAD_ENDS, RESULT_FLEETING = 4096, 1 << 23
COLLECT_AGAIN, RESULT_AGAIN, REPORT_OTHER_CHOICE = 32768, 2048, 16
REPORT_WARNING, REPORT_HOPELESS, REPORT_NO_MEMORY = 1, 2, 3
REPORT_OWN_MEMORY = 22
REPORT_BUSY, REPORT_AWAY, REPORT_ERROR, REPORT_TOO_FAR = 4, 5, 6, 7
REPORT_BAD_SHARE, REPORT_STATE_SIZE = 14, 17
REPORT_GRADIENT_SIZE, REPORT_LAST_STEP = 28, 29
REPORT_TASK, REPORT_PROGRESS = 24, 25
REPORT_DIFFERENT, REPORT_UNCHECKED, REPORT_SAME = 8, 9, 10
REPORT_UNTRAINED, REPORT_COMPARED, REPORT_WATCHED = 11, 12, 13
REPORT_CARD = 21
REPORT_BEGINS, REPORT_TOO_SLOW = 32, 33
FINDING_NO_CHECK, FINDING_AFFECTED, CHOICE_FORCED = 1, 2, 1
WARNING_OBSTACLE = 1
RESULT_PLANS = 65536
PASS_OFFERED, PASS_KEPT, PASS_BEGUN, PASS_ENDED, PASS_NO_MEMORY = 1, 2, 3, 4, 5
PASS_SIZES, MAX_PLANNED = 4, 4096
PASSES_DONE, PASSES_STAY = 1, 2
GRANT_LAST, GRANT_FORCED = 1, 2


class Tensor(Structure):
    _fields_ = [("name", c_char_p), ("dim", POINTER(c_int64)),
                ("n_dims", c_uint32), ("kind", c_uint32),
                ("group", c_uint32), ("reserved", c_uint32)]


class Source(Structure):
    _fields_ = [("name", c_uint64), ("content", c_uint64)]


class Start(Structure):
    _fields_ = [("struct_size", c_uint32), ("tensor_stride", c_uint32),
                ("tensor", POINTER(Tensor)), ("n_tensors", c_uint64),
                ("constants", c_uint64),
                ("batches", c_uint64), ("epochs", c_uint64),
                ("ahead", c_uint32), ("optimizer", c_uint32),
                ("n_groups", c_uint32), ("reserved", c_uint32),
                ("samples", c_uint64), ("data", c_uint64),
                ("lockstep", c_uint32), ("least", c_uint32),
                ("batch", c_uint64), ("code", c_uint64),
                ("sketch", c_double * SKETCH_SIZE),
                ("precision", POINTER(c_uint8)), ("flags", c_uint64),
                ("constant_types", c_uint64),
                ("constant_sketch", c_double * 2),
                ("source", POINTER(Source)), ("n_sources", c_uint32),
                ("source_stride", c_uint32)]


class Memory(Structure):
    _fields_ = [("struct_size", c_uint32), ("rank", c_uint32),
                ("workers", c_uint32), ("reserved", c_uint32),
                ("push", c_void_p), ("offset", POINTER(c_uint64)),
                ("n_floats", c_uint64), ("seed", c_uint64),
                ("narrow", c_void_p), ("narrow_offset", POINTER(c_uint64)),
                ("first_step", c_uint64)]


class Setting(Structure):
    _fields_ = [("lr", c_double), ("decay", c_double), ("momentum", c_double),
                ("beta1", c_double), ("beta2", c_double),
                ("epsilon", c_double),
                ("nesterov", c_uint32), ("reserved", c_uint32)]


class Done(Structure):
    _fields_ = [("struct_size", c_uint32), ("setting_stride", c_uint32),
                ("batches", c_uint64), ("samples", c_uint64),
                ("loss", c_double), ("has_loss", c_uint32),
                ("steps", c_uint32), ("data_ns", c_int64),
                ("setting", POINTER(Setting)), ("absent", POINTER(c_uint8)),
                ("weight", c_double),
                ("notice", c_char_p), ("notice_size", c_uint64),
                ("epoch_end", c_uint64)]


class Order(Structure):
    _fields_ = [("struct_size", c_uint32), ("flags", c_uint32),
                ("steps", c_uint32), ("reserved", c_uint32),
                ("params", c_void_p), ("lr_factor", c_double),
                ("version", c_uint64), ("steps_done", c_uint64),
                ("limit_ns", c_int64),
                ("steps_each", c_uint64), ("workers", c_uint64),
                ("notice", c_void_p), ("notice_size", c_uint64)]


class Dealt(Structure):
    _fields_ = [("struct_size", c_uint32), ("reserved", c_uint32),
                ("epoch", c_uint64), ("order", c_uint64),
                ("from_", c_uint64), ("index", c_uint64)]


class Number(Structure):
    _fields_ = [("name", c_char_p), ("value", c_double)]


class Total(Structure):
    _fields_ = [("struct_size", c_uint32), ("workers", c_uint32),
                ("key", c_uint64), ("epoch", c_uint64),
                ("value", POINTER(c_double)), ("n", c_uint64)]


class Bytes(Structure):
    _fields_ = [("at", c_void_p), ("n", c_uint64)]


class Collective(Structure):
    _fields_ = [("struct_size", c_uint32), ("kind", c_uint32),
                ("flags", c_uint32), ("batches", c_uint32),
                ("what", c_char_p), ("steps", c_uint64), ("mark", c_uint64),
                ("epoch", c_uint64), ("uncut", c_uint64),
                ("samples", c_uint64), ("total", c_uint64),
                ("factor", c_double), ("weight", c_double), ("loss", c_double),
                ("data_ns", c_int64), ("away_ns", c_int64),
                ("present", c_char_p), ("note", POINTER(Bytes)),
                ("n_parts", c_uint64), ("exchange_ns", c_int64)]


class Member(Structure):
    _fields_ = [("rank", c_uint32), ("flags", c_uint32), ("share", c_uint32),
                ("most", c_uint32), ("ahead", c_uint32),
                ("reserved", c_uint32), ("note", Bytes)]


class Result(Structure):
    _fields_ = [("struct_size", c_uint32), ("flags", c_uint32),
                ("member_stride", c_uint32), ("n_members", c_uint32),
                ("member", POINTER(c_char)), ("from_", c_uint64),
                ("sum", c_void_p), ("present", POINTER(c_char)),
                ("state", Bytes), ("transfer_ns", c_int64),
                ("steps", c_uint32), ("reserved", c_uint32),
                ("overlap", c_uint32), ("reserved2", c_uint32)]


class State(Structure):
    _fields_ = [("struct_size", c_uint32), ("flags", c_uint32),
                ("precision", POINTER(c_uint8)), ("n_note", c_uint64),
                ("base", c_void_p), ("n_bytes", c_uint64),
                ("offset", POINTER(c_uint64)), ("note_offset", c_uint64)]


class Part(Structure):
    _fields_ = [("tensor", c_uint32), ("reserved", c_uint32),
                ("count", c_uint64)]


class Parts(Structure):
    _fields_ = [("struct_size", c_uint32), ("part_stride", c_uint32),
                ("part", c_void_p), ("n_parts", c_uint64),
                ("factor", c_double), ("weight", c_double), ("sum", c_void_p),
                ("flags", c_uint64)]


class Pass(Structure):
    _fields_ = [("batch", c_uint32), ("state", c_uint32),
                ("samples", c_uint64), ("elements", c_uint64 * PASS_SIZES),
                ("ns", c_int64)]


class Passes(Structure):
    _fields_ = [("struct_size", c_uint32), ("pass_stride", c_uint32),
                ("pass_", POINTER(Pass)), ("n_passes", c_uint64),
                ("window", c_uint64), ("batches", c_uint32),
                ("flags", c_uint32), ("load_ns", c_int64)]


class Grant(Structure):
    _fields_ = [("struct_size", c_uint32), ("flags", c_uint32),
                ("batch", c_uint32), ("kept", c_uint32),
                ("kept_size", c_uint64), ("most_size", c_uint64)]


def load_library() -> CDLL:
    """Loads $EBSP_LIBRARY, else the package's library, else the system's."""
    own = os.path.join(os.path.dirname(__file__), SONAME)
    of_run = PACKAGE != "ebsp" and os.environ.get("EBSP_HOOK_LIBRARY")
    path = (os.environ.get("EBSP_LIBRARY") or of_run
            or (own if os.path.exists(own) else SONAME))
    try:
        lib = CDLL(path)
    except OSError as reason:
        raise Error(f"{reason}; install the package with pip, or name "
                    f"{SONAME} in EBSP_LIBRARY") from None
    if not (hasattr(lib, "ebsp_client_abi_minor")
            and lib.ebsp_client_abi_minor() >= CLIENT_ABI_MINOR):
        raise Error(f"{path} is older than the Python package ebsp: install "
                    "both from the same release")
    run = c_void_p
    lib.ebsp_open.argtypes = [POINTER(run), POINTER(Start), POINTER(Memory)]
    lib.ebsp_close.argtypes, lib.ebsp_close.restype = [run], None
    lib.ebsp_push.argtypes = [run, POINTER(Done)]
    lib.ebsp_wait.argtypes = [run, POINTER(Order), c_int64]
    lib.ebsp_batch.argtypes = [run, POINTER(Dealt), c_int64]
    lib.ebsp_evaluates.argtypes = [run]
    lib.ebsp_tell.argtypes = [run, POINTER(Number), c_uint64]
    lib.ebsp_client_error.restype = c_char_p
    lib.ebsp_collect.argtypes = [run, POINTER(Collective)]
    lib.ebsp_result.argtypes = [run, POINTER(Result), c_int64]
    lib.ebsp_report.argtypes = [run, c_uint32, c_char_p, c_uint64]
    lib.ebsp_cut.argtypes = [POINTER(Member), c_uint32, c_uint32, c_uint32,
                             c_uint64, POINTER(c_uint64)]
    lib.ebsp_cut.restype = c_uint64
    lib.ebsp_add_up.argtypes = [run, POINTER(Total), c_int64]
    lib.ebsp_write_journal.argtypes = [run, c_uint64, c_char_p, c_uint64]
    lib.ebsp_read_journal.argtypes = [run, c_uint64, POINTER(Bytes), c_int64]
    lib.ebsp_sum_early.argtypes = [run, POINTER(Parts)]
    lib.ebsp_early_result.argtypes = [run, POINTER(Parts), c_int64]
    lib.ebsp_tell_passes.argtypes = [run, POINTER(Passes)]
    lib.ebsp_take_grant.argtypes = [run, POINTER(Grant), c_int64]
    lib.ebsp_make_state.argtypes = [run, POINTER(State)]
    lib.ebsp_take_state.argtypes = [run, POINTER(State)]
    lib.ebsp_free_state.argtypes = [POINTER(State)]
    lib.ebsp_free_state.restype = None
    return lib
