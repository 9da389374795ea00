"""The shell interpreter: which arguments the commands of a script receive."""

import random

import pytest

from fenceline.config.formats.crm.statements import extract_statements
from fenceline.config.formats.notes import NoteCollector
from fenceline.config.formats.shell.interpreter import interpret_script, show_unknown
from fenceline.config.formats.shell.variables import Status
from fenceline.config.formats.source import Source
from fenceline.core.errors import FencelineError
from tests.config.formats.files import adopted, source
from tests.config.formats.fuzz import corrupt


class Calls:
    """Records the calls of ``do-it``. ``do-it ask X`` succeeds if X was created."""

    commands = frozenset({"do-it"})

    def __init__(self):
        self.files, self.recorded, self.lines, self.left = {}, [], [], []

    def command(self, line, words, text):
        if words[1:2] == ["?"] or words[1:2] == ["ask"]:
            return Status.SUCCESS if any(words[-1] in call for call in self.recorded) else Status.FAILURE
        self.recorded.append(show_unknown(" ".join([*words[1:], *(content for _, content in text)])))
        self.lines.append(line)
        return Status.SUCCESS

    def skipped(self, line, text, why):
        self.left.append(line)


def read(text):
    calls = Calls()
    interpret_script(Source("x.sh", text), calls)
    return calls


#: (script, the arguments that its command receives)
KNOWN = [
    ("X='a b'\ndo-it $X \"$X\"", ["a b a b"]),
    ("for n in {1..3} {a,b}; do do-it n$n; done", ["n1", "n2", "n3", "na", "nb"]),
    ("A=(x 'y z')\nA+=(w)\nfor a in \"${A[@]}\"; do do-it $a; done\ndo-it ${#A[@]} ${A[0]}", ["x", "y z", "w", "3 x"]),
    ('declare -A M=([a]=1 [b]=2)\nM[c]=3\nfor k in "${!M[@]}"; do do-it $k=${M[$k]}; done', ["a=1", "b=2", "c=3"]),
    ('f() { local n=$1; shift; do-it $n "$@" $#; }\nf a b c', ["a b c 2"]),
    ('f() { do-it "$@"; }\ng() {\n f in "$1"\n}\ng x', ["in x"]),
    ("i=0\nwhile [ $i -lt 2 ]; do i=$((i + 1)); do-it $i; done", ["1", "2"]),
    ("while read -r a b; do do-it $b $a; done <<E\n1 2\n3 4 5\nE\n", ["2 1", "4 5 3"]),
    ("do-it x <<-E\n\tone $((1+1))\n\ttwo\n\tE\n", ["x one 2 two"]),
    ("V=v\ndo-it x <<'E'\n$V\nE\n", ["x $V"]),
    ("cat > /tmp/list <<E\na\nE\ndo-it < /tmp/list", ["a"]),
    ("echo 'a b' | do-it read", ["read a b"]),
    ('if [ "$1" = x ]; then :; fi\nif [[ a == a && 1 -eq 1 ]]; then do-it yes; else do-it no; fi', ["yes"]),
    ('if [ 1 -gt 2 ]; then do-it a; elif [ -z "" ]; then do-it b; else do-it c; fi', ["b"]),
    ("case ab in x) do-it x;; a*|z) do-it a;; *) do-it rest;; esac", ["a"]),
    (
        "do-it ask web || do-it web\ndo-it ask web || do-it again\ndo-it | grep -q web && do-it there",
        ["web", "", "there"],
    ),
    ("if ! do-it ask v >/dev/null 2>&1; then do-it v; fi", ["v"]),
    ("do-it ${A:-1} ${B:=2} $B ${B:+3}", ["1 2 2 3"]),
    (
        "F=db1.example.net\ndo-it ${F%%.*} ${F#*.} ${F/db/web} ${F^^} ${F:0:2}",
        ["db1 example.net web1.example.net DB1.EXAMPLE.NET db"],
    ),
    ("for n in $(seq 2 3) `echo x`; do do-it $n; done", ["2", "3", "x"]),
    ("sudo -u root do-it a && sudo do-it b; mkdir /x && do-it c", ["a", "b", "c"]),
    ("ssh n1 'do-it far away'", ["far away"]),
    ("[root@n1 ~]# do-it a\n", ["a"]),
    ("until do-it ask up; do sleep 1; done\ndo-it on", ["on"]),
    ('D=\n[ 1 = 1 ] && D="x=1 y=2"\ndo-it $D z', ["x=1 y=2 z"]),
    ("do-it a$UNKNOWN", ["a$UNKNOWN"]),
    *(
        (f"i=1\nfor n in a b; do do-it $n$i; {step}; done", ["a1", "b2"])
        for step in (
            "((i++))",
            "let i++",
            "let i+=1",
            "((i += 1)) || true",
            "i=`expr $i + 1`",
            ": $((i=i+1))",
            "((++i))",
        )
    ),
    ("i=1\nfor n in a b; do do-it $n$((i++)); done", ["a1", "b2"]),
    ("for ((i=1; i<=2; i++)); do do-it n$i; done", ["n1", "n2"]),
    ("N=(a b)\nfor ((k=0;k<${#N[@]};k++))\ndo do-it ${N[k]}; done", ["a", "b"]),
    ("for i in 8 9; do do-it n$(printf '%02d' $i); done\ndo-it $(printf '%s-%s,' a b c)", ["n08", "n09", "a-b,c-,"]),
    ("while IFS=: read -r a b; do do-it $a $b; done <<E\nn1:10.1:x\nn2:10.2\nE\n", ["n1 10.1:x", "n2 10.2"]),
    ("IFS=, read -ra L <<< 'x,y'\ndo-it ${L[1]} ${L[-1]}\nread -r a b <<< 'x y'\ndo-it $b $a", ["y y", "y x"]),
    ("L='a,b'\nIFS=,\nfor x in $L; do do-it $x; done", ["a", "b"]),
    ("mapfile -t L <<E\na\nb\nE\ndo-it ${L[1]} ${L[@]:0:1}", ["b a"]),
    ("f() { do-it \"${@:2}\"; }\nf a b 'c d'", ["b c d"]),
    ("a=1 b=2\ndo-it $a $b\nb=3 do-it $b\nunset a; do-it ${a:-none}", ["1 2", "2", "none"]),
    ("if ((1 == 1 && 2 > 3)); then do-it y; else do-it $(( 3 > 2 ? 5 : 0 )); fi", ["5"]),
    ("test 1 = 1 && do-it x\n[ 1 = 1 -a 2 = 3 ] || do-it y", ["x", "y"]),
    ("f() { local i; for i in 1 2; do do-it $i; done; }\ni=9; f; do-it $i", ["1", "2", "9"]),
    ("bmc() { case $1 in a) echo 10.1;; *) echo 10.2;; esac; }\ndo-it $(bmc a) `bmc b`", ["10.1 10.2"]),
    (
        "h=n1.x.y\ndo-it $(echo $h | cut -d. -f1) $(echo $h | tr . -) $(echo $h | sed 's/n/N/') $(basename /a/b.c .c)",
        ["n1 n1-x-y N1.x.y b"],
    ),
    ("do-it $(echo a b | awk '{print $2}')", ["b"]),
    ("do-it $(echo n1.x | sed 's/\\./\\_/g')", ["n1_x"]),
    ("for i in 1 2; do do-it $i $( [ $i = 1 ] && echo x=1 ) $(if [ $i = 2 ]; then echo y; fi); done", ["1 x=1", "2 y"]),
    ("do-it $(cd /x && cat y) z", ["$(cd /x && cat y) z"]),
    ('case "$1" in\n init) do-it a; do-it b ;;\n join) echo x ;;\nesac', ["a", "b"]),
    ("f() { ip addr; echo x; }\ndo-it a$(f)", ["a$ip x"]),
    # Quoted parts of a pattern match literally.
    *(
        (f"x='# a'\n{text}", ["y"])
        for text in (
            "[[ -z $x || $x == \\#* ]] && do-it y",
            "case $x in \\#*) do-it y;; *) do-it n;; esac",
            'case $x in "#"*) do-it y;; *) do-it n;; esac',
            "[[ $x =~ ^[[:space:]]*# ]] && do-it y",
            "[[ $x == @(#*|b) ]] && do-it y",
            '[[ $x == *"*"* ]] || do-it y',
            "[ \"$x\" = '#*' ] || do-it y",
        )
    ),
    ("x=n1.a=2\ndo-it ${x%\\.*} ${x//[[:digit:].]/_} ${x/%2/3} ${x//=/ }", ["n1 n__a=_ n1.a=3 n1.a 2"]),
    ("[[ n1=10.1 =~ ^(.*)=(.*)$ ]] && do-it ${BASH_REMATCH[2]} ${BASH_REMATCH[1]}", ["10.1 n1"]),
    ("do-it n{08..10} {1..5..2}", ["n08 n09 n10 1 3 5"]),
    ("do-it a \\\n  `# why` \\\n  b", ["a b"]),
    ("T='a|1\nb|2'\nwhile IFS='|' read -r n v; do do-it $n $v; done <<< \"$T\"", ["a 1", "b 2"]),
    ("n=2\nwhile ((n-- > 0)); do do-it $n; done", ["1", "0"]),
    ("read -r -d '' T <<E\na\nb\nE\nwhile read -r l; do do-it $l; done <<< \"$T\"", ["a", "b"]),
    *(
        (f"{text}\n# x\na 1\nE\n", ["a 1"])
        for text in (
            "grep -v '^#' <<E | while read -r l; do do-it $l; done",
            "sed '/^#/d' <<E | while read -r l; do do-it $l; done",
            "egrep -v '^(#|$)' <<E | xargs -L1 do-it",
        )
    ),
    ("do-it configure <<E | tee log\na\nE\n", ["configure a"]),
    ("printf '%s\\n' a b c | xargs -n 2 do-it x\necho a | xargs -I{} do-it n-{} y", ["x a b", "x c", "n-a y"]),
    ("echo 'a b' | tr ' ' '\\n' | while read n; do do-it $n; done", ["a", "b"]),
    ("declare -A M=([b]=2 [a]=1)\nfor k in $(printf '%s\\n' \"${!M[@]}\" | sort); do do-it $k; done", ["a", "b"]),
    (
        "while read -r a; do do-it $a; done < <(printf '%s\\n' a b)\nread -r x y < <(echo 1 2)\ndo-it $y",
        ["a", "b", "2"],
    ),
    ('M=\nfor p in a:1 b:2; do M="${M:+$M;}$p"; done\ndo-it "$M" ${N:-x;y}', ["a:1;b:2 x;y"]),
    ('A=(a b)\ndo-it "$(IFS=,; echo "${A[*]}")" ${A[@]/%/-hb}', ["a,b a-hb b-hb"]),
    (
        'join() { local IFS=$1; shift; echo "$*"; }\ndo-it $(join , a b) $(for i in 1 2; do echo -n "n$i "; done)',
        ["a,b n1 n2"],
    ),
    ("while IFS='=' read -r k v; do declare \"$k=$v\"; done <<E\nA=1\nE\nprintf -v B '%02d' 3\ndo-it $A $B", ["1 03"]),
    ("do-it $(cut -d: -f2 <<< a:b) $(echo a b | wc -w)", ["b 2"]),
    ("f() { printf '%s\\n' b a | sort; }\ndo-it $(f)\nwhile read -r x; do do-it $x; done < <(f)", ["a b", "a", "b"]),
    ("f() {\n cat <<E\n1 $1\nE\n}\n{\n echo 0\n f a\n printf 2; echo 3\n} | do-it read", ["read 0 1 a 23"]),
    ("for i in $(seq -w 9 10); do do-it n$i; done", ["n09", "n10"]),
    ('x=abc\nset -- 1 2\ndo-it ${x^} ${x: -1} ${x:0:-1} "${@: -1}" $[1+1]', ["Abc c ab 2 2"]),
]
#: (script, the lines that cannot be interpreted)
OPEN = [
    ("case $1 in\na) do-it a;;\nb) do-it b;;\nesac", [2, 3]),
    ("if [ -f /etc/x ]; then\ndo-it a\nfi", [2]),
    ("grep -q x /etc/y || do-it b", [1]),
    ("for f in /etc/*.conf $(ls); do\ndo-it $f\ndone", [2]),
    ("if systemctl is-active pcsd; then X=1; else do-it c; fi\ndo-it $X", [1]),
    ("exit 0\ndo-it never", [2]),
    ("for n in $(awk '{print $2}' /etc/x); do do-it $n; done", [1]),
    ("for ((i=0; i<$N; i++)); do\ndo-it $i\ndone", [2]),
    ("f() { f; do-it x; }\nf", [2]),
    ("while read -r a; do\ndo-it $a\ndone < <(grep x /etc/hosts)", [2]),
    ("x=${y:-(}\ndo-it a", [2]),
]


@pytest.mark.parametrize(("text", "expected"), KNOWN)
def test_command_arguments(text, expected):
    calls = read(text)
    assert (calls.recorded, calls.left) == (expected, [])


@pytest.mark.parametrize(("text", "left"), OPEN)
def test_run_time_dependent_commands_are_reported(text, left):
    assert read(text).left == left


def test_command_has_the_line_of_its_arguments():
    calls = read('f() {\n  do-it "$@"\n}\ng() {\n  do-it made $1\n}\nf a \\\n  b\ng c\n')
    assert calls.lines == [7, 5]


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ('do-it a\ndo-it "b\ndo-it c\n', "x.sh:2: a quotation mark"),
        ("do-it a 'b\n", "x.sh:1: a quotation mark"),
        ("if true; then\ndo-it a\n", "x.sh:1: there is no `fi`"),
        ("true\ndo-it order o 0: ( a b ) c\n", "x.sh:2: bash refuses this line: put parentheses"),
    ],
)
def test_truncated_script_is_refused(text, words):
    with pytest.raises(FencelineError, match=words):
        read(text)


def test_an_endless_script_ends():
    assert len(read("i=0\nwhile true; do i=$((i+1)); do-it $i; done").recorded) == 512


def test_corrupt_script_is_read_or_refused_with_its_line():
    """``python -m tests.config.fuzz`` does this with thousands of complete scripts."""
    rng = random.Random(5)
    for text, *_ in KNOWN + OPEN:
        for _ in range(12):
            try:
                read(corrupt(rng, text))
            except FencelineError as error:
                assert error.message.startswith("x.sh:")


PRIMITIVE = "primitive x IPaddr2 params ip=192.168.50.200"


@pytest.mark.parametrize(
    "call",
    [
        f"cat <<EOF | crm configure\n{PRIMITIVE}\nEOF",
        f"cat <<EOF | sed s/eth9/eth0/ | crm configure\n{PRIMITIVE}\nEOF",
        f"cat <<EOF | tee /tmp/c\n{PRIMITIVE}\nEOF\ncrm configure load update /tmp/c",
        f"crm configure load update - <<EOF\n{PRIMITIVE}\nEOF",
        f"/usr/sbin/crm configure {PRIMITIVE}",
        f"timeout 60 crm configure {PRIMITIVE}",
        f"ssh root@a crm configure {PRIMITIVE}",
        f"docker exec c bash -c 'service x start && crm configure {PRIMITIVE}'",
        f"ssh a <<EOF\ncrm configure {PRIMITIVE}\nEOF",
        f"echo '{PRIMITIVE}' | ssh a crm configure",
        f"ssh a 'crm configure' <<EOF\n{PRIMITIVE}\nEOF",
        f"crm configure edit <<EOF\n{PRIMITIVE}\nEOF",
        f"if ! out=$(sudo crm configure {PRIMITIVE} 2>&1); then exit 1; fi",
        f"echo $(crm configure {PRIMITIVE}) >log",
    ],
)
def test_wrapped_command_is_found(call):
    notes = NoteCollector()
    statements = extract_statements(Source("s", f"#!/bin/bash\nyum install -y pcs crm\n{call}\n"), notes)
    assert [text for _, text in statements] == [PRIMITIVE] and not notes.notes


def test_output_of_an_unsupported_filter_is_noted():
    notes = NoteCollector()
    assert not extract_statements(
        Source("s", f"#!/bin/bash\ncat <<EOF | envsubst | crm configure\n{PRIMITIVE}\nEOF\n"), notes
    )
    assert any(str(note).startswith("s:2: crm configure ...: not read") for note in notes.notes)


@pytest.mark.parametrize("line", [". ./vars.sh", 'source "$(dirname "$0")/vars.sh"', "[ -r vars.sh ] && . vars.sh"])
def test_sourced_variable_file_is_inlined(line):
    script = f"#!/bin/bash\n{line}\npcs cluster setup c $A $B\npcs resource create v IPaddr2 ip=$VIP\n"
    topology, notes = adopted(source("make.sh", script), source("vars.sh", "A=alpha\nB=beta\nVIP=192.168.50.200\n"))
    assert (topology.cluster_nodes, list(topology.services)) == (("alpha", "beta"), ["v"])
    assert not any("not known" in note for note in notes), notes


@pytest.mark.parametrize("label", ["[node1,node2] ", "[a] ", "    [db-1.example.com]\t"])
def test_host_label_before_a_command_is_not_a_test(label):
    assert read(f"{label}yum install -y pcs\n{label}do-it x\n").recorded == ["x"]


@pytest.mark.parametrize("arguments", ["'%٣d' 1", "%d -"])
def test_an_invalid_printf_does_not_end_the_script(arguments):
    assert len(read(f"do-it $(printf {arguments})").recorded) == 1


def test_an_oversized_number_is_reported_with_its_line():
    with pytest.raises(FencelineError, match="x.sh:2: the number .* is too large"):
        read(f"name=abc\ndo-it ${{name:{'9' * 5000}}}")
