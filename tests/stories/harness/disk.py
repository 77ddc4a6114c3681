"""Searches a node's files for text, also inside compressed log entries."""

import ctypes

FRAME_MAGIC = bytes.fromhex("28b52ffd")
ENTRY_BYTES_MAX = 4 << 20

_zstd = ctypes.CDLL("libzstd.so.1")
for _name in "ZSTD_findFrameCompressedSize", "ZSTD_decompress":
    getattr(_zstd, _name).restype = ctypes.c_ssize_t


def _frames(data):
    """Yields the content of each Zstandard frame, wherever it begins."""
    content = ctypes.create_string_buffer(ENTRY_BYTES_MAX)
    at = -1
    while (at := data.find(FRAME_MAGIC, at + 1)) >= 0:
        rest = data[at:at + ENTRY_BYTES_MAX]
        size = _zstd.ZSTD_findFrameCompressedSize(rest, ctypes.c_size_t(len(rest)))
        if size > 0:
            size = _zstd.ZSTD_decompress(content, ctypes.c_size_t(len(content)),
                                         rest, ctypes.c_size_t(size))
        if size > 0:
            yield ctypes.string_at(content, size)


def contains(path, text, decompress=True):
    """Reads the file, because a mapping would crash if a purge shortened it meanwhile."""
    with open(path, "rb") as file:
        data = file.read()
    return text.encode() in data or decompress and any(
        text.encode() in content for content in _frames(data))
