"""Storage engines for store.py. A way is an engine and its settings, such as `sqlite-wal-full`."""

import ctypes
from ctypes import byref, c_char_p, c_size_t, c_uint, c_void_p


class Sqlite:
    def __init__(self, data, journal, synchronous):
        import sqlite3

        self.db = sqlite3.connect(f"{data}/db", isolation_level=None)
        self.db.execute(f"pragma synchronous = {synchronous}")
        self.db.execute(f"pragma journal_mode = {journal}")
        self.db.execute("create table if not exists kv (key text primary key, value text)")

    def get(self, key):
        rows = self.db.execute("select value from kv where key = ?", [key]).fetchall()
        return rows[0][0] if rows else None

    def put(self, key, value):
        self.db.execute("replace into kv values (?, ?)", [key, value])


class Bytes(ctypes.Structure):
    _fields_ = [("size", c_size_t), ("data", c_void_p)]

    def __init__(self, text=""):
        self.buffer = ctypes.create_string_buffer(text.encode())
        super().__init__(len(text), ctypes.addressof(self.buffer))


class Lmdb:
    # From lmdb.h.
    FLAGS = {"sync": 0, "nosync": 0x10000, "mapped": 0x80000}
    READ_ONLY, NOT_FOUND = 0x20000, -30798

    def __init__(self, data, flags):
        self.lib, self.env, self.table = ctypes.CDLL("liblmdb.so.0"), c_void_p(), c_uint()
        self.call("env_create", byref(self.env))
        self.call("env_open", self.env, data.encode(), self.FLAGS[flags], 0o644)
        txn = self.begin(0)
        self.call("dbi_open", txn, None, 0, byref(self.table))
        self.call("txn_commit", txn)

    def call(self, name, *arguments):
        code = getattr(self.lib, f"mdb_{name}")(*arguments)
        if code not in (0, self.NOT_FOUND):
            raise SystemExit(f"mdb_{name} returned {code}")
        return code == 0

    def begin(self, flags):
        txn = c_void_p()
        self.call("txn_begin", self.env, None, flags, byref(txn))
        return txn

    def get(self, key):
        txn, value = self.begin(self.READ_ONLY), Bytes()
        is_found = self.call("get", txn, self.table, byref(Bytes(key)), byref(value))
        text = ctypes.string_at(value.data, value.size).decode() if is_found else None
        self.lib.mdb_txn_abort(txn)
        return text

    def put(self, key, value):
        txn = self.begin(0)
        self.call("put", txn, self.table, byref(Bytes(key)), byref(Bytes(value)), 0)
        self.call("txn_commit", txn)


class Leveldb:
    PREFIX, LIBRARY = "leveldb", "libleveldb.so.1d"

    def __init__(self, data, flags):
        self.lib = ctypes.CDLL(self.LIBRARY)
        options, self.reads, self.writes = (
            self.make(f"{name}options_create") for name in ["", "read", "write"]
        )
        self.make("options_set_create_if_missing", options, True)
        self.make("writeoptions_set_sync", self.writes, flags == "sync")
        self.db = self.call("open", options, data.encode())

    def make(self, name, *arguments):
        function = getattr(self.lib, f"{self.PREFIX}_{name}")
        function.restype = c_void_p
        return c_void_p(function(*arguments))

    def call(self, name, *arguments):
        error = c_char_p()
        result = self.make(name, *arguments, byref(error))
        if error.value:
            raise SystemExit(error.value.decode())
        return result

    def get(self, key):
        size = c_size_t()
        value = self.call("get", self.db, self.reads, key.encode(), c_size_t(len(key)), byref(size))
        return ctypes.string_at(value, size.value).decode() if value else None

    def put(self, key, value):
        key_size, value_size = c_size_t(len(key)), c_size_t(len(value))
        self.call("put", self.db, self.writes, key.encode(), key_size, value.encode(), value_size)


class Rocksdb(Leveldb):
    PREFIX, LIBRARY = "rocksdb", "librocksdb.so.7.8"


def open_engine(data, way):
    name, *settings = way.split("-")
    engines = {"sqlite": Sqlite, "lmdb": Lmdb, "leveldb": Leveldb, "rocksdb": Rocksdb}
    return engines[name](data, *settings)
