"""What reaches the terminal."""

import io

from fenceline.core.terminal import printable_stream


def test_an_ascii_terminal_gets_escapes_instead_of_a_crash():
    stream = io.TextIOWrapper(raw := io.BytesIO(), "ascii", write_through=True)
    printable_stream(stream).write("Zwölf")
    assert raw.getvalue() == rb"Zw\xf6lf"
