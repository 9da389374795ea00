"""Builds the guest image's root file system and QEMU kernel with mmdebstrap.

The recipe is the package list, files and scripts in ``recipe/``. A ``Guest`` is what a topology adds to it.
"""

from __future__ import annotations

import os
import re
import shlex
import shutil
import subprocess
import threading
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from fenceline.core.clock import HOST_CLOCK
from fenceline.core.errors import HostError
from fenceline.core.paths import confined, create_file
from fenceline.host.sandbox import Sandbox
from fenceline.machines.image.apt import host_proxies, release_sources
from fenceline.machines.kinds import ImageKernel
from fenceline.model.apt_source import source_paths
from fenceline.model.guest import Guest

RECIPE = Path(__file__).parents[1] / "recipe"
#: Adjustments for each release. NAME.sh runs inside the new root before the recipe's last step. NAME.txt lists the
#: packages that replace the recipe's.
RELEASES = Path(__file__).parents[1] / "releases"
#: Releases that use the adjustments of another one.
_RELEASE_ALIASES = {"sid": "trixie"}
ROOTFS_SIZE = 3 * 2**30  # bytes; the file is sparse, so unused blocks take no space on the host
PROGRESS_INTERVAL_S = 10.0
# A fixed identity for the file system, so that two builds of one recipe can be compared.
FS_UUID = "fe4ce11e-0000-4000-8000-00000000f11e"
#: The files of a finished image.
OUTPUTS = ("rootfs.ext4", "vmlinuz", "initrd", "packages.txt")
#: An optional file of a finished image: its system with the packages installed, before any other change. A later
#: build starts from it and installs only what is missing.
LAYER = "layer.tar"
#: What mmdebstrap sets up anew for each build, and the downloads.
_NOT_IN_LAYER = (
    "./etc/apt/sources.list*",
    "./etc/apt/apt.conf.d/*mmdebstrap",
    "./etc/resolv.conf",
    "./var/cache/apt/*",
    "./fenceline-debs",
)
_TAR = "tar --xattrs --xattrs-include='*' --numeric-owner --exclude='./dev/*' --exclude='./proc/*' --exclude='./sys/*'"
#: The files in the host's /etc that apt and mmdebstrap need to find and trust a mirror. auth.conf is left out.
_HOST_FILES_FOR_APT = tuple(
    Path("/etc", name)
    for name in (
        "resolv.conf",
        "hosts",
        "nsswitch.conf",
        "passwd",
        "group",
        "ssl/certs",
        "apt/trusted.gpg",
        "apt/trusted.gpg.d",
    )
)
#: Prepares for programs that run inside the new system in $root.
_PREPARE_CHROOT = 'unset TMPDIR; mount --rbind /dev "$root/dev"; mount --rbind /proc "$root/proc"'
_EXCLUDE_DOCUMENTATION = (
    r"""printf 'path-exclude=/usr/share/%s/*\n' man doc locale info >"$1"/etc/dpkg/dpkg.cfg.d/doc"""
)
#: A stage of the build is announced by mmdebstrap ("I: ..."), by the scripts of this module, or by those of the recipe.
_STAGE = re.compile(
    r"I: ((?:running apt|downloading|extracting|installing).+?)\.*$|fenceline: (.+)|(initrd: .+|modules of .+)"
)
_GROUP = re.compile(r"^\[(\w+)\]$", re.MULTILINE)
_PROXIES = ("http_proxy", "https_proxy", "no_proxy")


class ImageError(HostError):
    """The image could not be built. The message gives the cause, the log and the remedy."""


@dataclass(frozen=True)
class PackageList:
    """The contents of ``recipe/packages.txt``."""

    install: tuple[str, ...]
    extract: tuple[str, ...]  # only unpacked, not installed


def read_packages(text: str, groups: Collection[str] | None = None) -> PackageList:
    """Parse the package list: one name, "extract NAME" or "[GROUP]" per line; # begins a comment.

    The result has the packages before the first group, and those of ``groups``. None means all groups.

    Raises:
        ImageError: If a line has another form.
    """
    install, extract, is_wanted = [], [], True
    for number, line in enumerate(text.splitlines(), 1):
        match line.split("#")[0].split():
            case []:
                pass
            case [name] if group := _GROUP.fullmatch(name):
                is_wanted = groups is None or group[1] in groups
            case ["extract", name]:
                extract += [name] if is_wanted else []
            case [name]:
                install += [name] if is_wanted else []
            case _:
                raise ImageError(f"{RECIPE / 'packages.txt'}:{number}: not a package: {line!r}")
    return PackageList(tuple(install), tuple(extract))


def package_groups() -> frozenset[str]:
    """Return the names of the recipe's optional groups of packages."""
    return frozenset(_GROUP.findall((RECIPE / "packages.txt").read_text()))


def packages_for(release: str, groups: Collection[str] | None = None) -> PackageList:
    """Return the recipe's packages as ``read_packages`` does, with the replacements for ``release`` applied.

    Raises:
        ImageError: If a line is malformed, or replaces a package that is not in the recipe.
    """
    text = (RECIPE / "packages.txt").read_text()
    recipe_packages = read_packages(text, groups)
    replacements_file = _release_file(release, "txt")
    install = list(recipe_packages.install)
    if replacements_file:
        for line in replacements_file.read_text().splitlines():
            name, *replacements = line.split("#")[0].split() or [""]
            if name and (name not in read_packages(text).install or not replacements):
                raise ImageError(
                    f"{replacements_file}: {line!r}: expected the name of a package of the recipe, followed by its "
                    "replacements"
                )
            if name in install:
                install[install.index(name) : install.index(name) + 1] = replacements
    return PackageList(tuple(install), recipe_packages.extract)


def make_rootfs(
    work: Path,
    result: Path,
    kernels: Callable[[], Sequence[ImageKernel]],
    log: Path,
    progress: Callable[[str], None],
    guest: Guest,
    groups: Collection[str] | None = None,
    base: Path | None = None,
) -> None:
    """Build the files of an image into ``result``, using the empty folder ``work``.

    Packages and ``guest.run`` are untrusted code, so every stage runs in a sandbox of its own. Only the first has the
    host's network. Only the last can write to ``result``, and by then no untrusted process is left.

    Args:
        work: An empty folder.
        result: The folder for ``OUTPUTS``. It also gets a ``LAYER`` if ``guest`` adds nothing to the recipe.
        kernels: Returns the drivers' kernels. It is called after the packages are installed.
        log: The file for the tools' output.
        progress: Receives progress messages.
        guest: The release, and the additions to the recipe.
        groups: The recipe's optional groups of packages to install, or None for all.
        base: The ``LAYER`` of another image to start from.

    Raises:
        ImageError: If the build fails, or the host's apt sources have no Debian mirror.
    """
    packages = packages_for(guest.release, groups)
    inputs, scratch = work / "inputs", work / "scratch"
    install_script, customize_script = _prepare_inputs(inputs, guest, packages)
    shutil.copytree(RECIPE, inputs / "recipe")
    saves_layer = guest.model_dump(exclude={"release"}) == Guest().model_dump(exclude={"release"})
    names = [*packages.install, *sorted(guest.packages)]
    hook = _hook(scratch, names if base else [], saves_layer, packages.extract, install_script)
    create_file(inputs, "hook.sh", hook, 0o755)
    scratch.mkdir()
    outputs = [create_file(result, name, "") for name in OUTPUTS]
    host_sources = release_sources(guest.release)
    sources = [*host_sources, *guest.sources]
    # Of the guest's sources, only the paths that were checked when its topology was loaded are shown to apt.
    local_paths = [*_local_paths(host_sources), *(Path(path) for line in guest.sources for path in source_paths(line))]
    offline = Sandbox(
        cached=[inputs],
        writable=[scratch],
        acts_as_root=True,
        processes=1024,
        environment={"TMPDIR": str(scratch), "LC_ALL": "C.UTF-8"},
    )
    online = replace(
        offline,
        shares_network=True,
        cached=[inputs, *filter(None, [base])],
        readable=[path for path in (*_HOST_FILES_FOR_APT, *local_paths) if path.exists()],
        environment={**offline.environment, **{name: os.environ[name] for name in _PROXIES if name in os.environ}},
    )
    exporting = replace(offline, readable=[Path("/etc/mke2fs.conf")], writable=[scratch, *outputs])
    build_progress = _BuildProgress(progress)
    _run_logged(online, _mmdebstrap(guest.release, names, base, inputs / "hook.sh", sources), log, build_progress)
    if saves_layer:  # only Debian's own packages have run
        (scratch / LAYER).rename(result / LAYER)
        os.chown(result / LAYER, os.geteuid(), os.getegid(), follow_symlinks=False)
        with (result / LAYER).open("rb") as layer:  # start writing it to disk, so that the final flush is short
            os.posix_fadvise(layer.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    root_assignment = f"root={shlex.quote(str(scratch / 'root'))}\n"
    ready_kernels = kernels()
    with_kernels = replace(offline, cached=[inputs, *(kernel.modules for kernel in ready_kernels)])
    recipe_script = _recipe_script(inputs / "recipe", ready_kernels)
    _run_logged(with_kernels, ["sh", "-euc", root_assignment + recipe_script], log, build_progress)
    if customize_script:
        _run_logged(offline, ["sh", "-euc", root_assignment + customize_script], log, build_progress)
    _run_logged(exporting, ["sh", "-euc", root_assignment + _export_script(result)], log, build_progress)
    for path in outputs:
        os.chown(path, os.geteuid(), os.getegid())
        path.chmod(0o444 if path.suffix == ".ext4" else 0o644)


def _mmdebstrap(
    release: str, packages: Sequence[str], base: Path | None, hook: Path, sources: Sequence[str]
) -> list[str]:
    """Return the command that installs ``packages`` in a new system, or unpacks ``base``, and then runs ``hook``."""
    if base is None:
        contents = ["--variant=minbase", f"--include={','.join(packages)}"]
    else:
        unpack = f'{_TAR} -C "$1" -xpf {shlex.quote(str(base))}'
        contents = ["--variant=custom", f"--setup-hook={unpack}", "--skip=chroot/start-stop-daemon"]
    return [
        "mmdebstrap",
        *contents,
        "--architectures=amd64",
        "--format=null",
        "--skip=cleanup",  # the hook has copied the system by then, and the recipe has removed what the cleanup needs
        '--aptopt=APT::Install-Recommends "false"',
        # A caching mirror may serve a Release file past its Valid-Until date.
        '--aptopt=Acquire::Check-Valid-Until "false"',
        '--aptopt=Acquire::Languages "none"',
        '--aptopt=Acquire::Retries "2"',
        *_proxy_options(),
        "--dpkgopt=force-unsafe-io",  # an interrupted build is discarded anyway
        # As --dpkgopt, this would make mmdebstrap start a Python program for each essential package.
        f"--extract-hook={_EXCLUDE_DOCUMENTATION}",
        f"--customize-hook={shlex.quote(str(hook))} \"$1\"",
        release,
        "-",
        *sources,
    ]  # fmt: skip


def _local_paths(sources: Sequence[str]) -> list[Path]:
    """Return the local repositories and keyrings that the host's sources name."""
    return [Path(path) for line in sources for path in re.findall(r"\b(?:file:|copy:|signed-by=)/*(/[^\s\]]+)", line)]


def _proxy_options() -> list[str]:
    """Return options that pass on the host's apt proxy, since mmdebstrap has its own apt configuration."""
    return [f'--aptopt=Acquire::{scheme}::Proxy "{proxy}"' for scheme, proxy in host_proxies().items()]


def _release_file(release: str, suffix: str) -> Path | None:
    path = RELEASES / f"{_RELEASE_ALIASES.get(release, release)}.{suffix}"
    return path if path.is_file() else None


def release_script(release: str) -> Path | None:
    """Return the script that ``release`` runs in the new root before the recipe's last step, or None."""
    return _release_file(release, "sh")


def release_files(release: str) -> list[Path]:
    """Return the adjustment files of ``release``."""
    return [path for suffix in ("sh", "txt") if (path := _release_file(release, suffix))]


def deb_files(guest: Guest) -> list[Path]:
    """Return the .deb files that ``guest`` installs on top of its release.

    Raises:
        ImageError: If a file does not exist, or a folder contains no package.
    """
    debs = []
    for name in guest.debs:
        path = Path(name).expanduser()
        files = sorted(path.glob("*.deb")) if path.is_dir() else [path] if path.is_file() else []
        if not files or any(file.suffix != ".deb" for file in files):
            raise ImageError(
                f"debs: {name}: {'no Debian package' if path.exists() else 'no such file or folder'}; "
                "name a file NAME.deb or a folder of them"
            )
        debs += files
    return debs


def _prepare_inputs(inputs: Path, guest: Guest, packages: PackageList) -> tuple[str, str]:
    """Put what ``guest`` adds to the recipe into the new folder ``inputs``.

    Returns:
        Two shell scripts that work on the new system in $root: one that installs packages, and one that adds the
        guest's files and runs its commands. Either may be empty.
    """
    inputs.mkdir()
    quoted = shlex.quote(str(inputs))
    install, customize = [], []
    if (script := release_script(guest.release)) is not None:
        shutil.copy(script, inputs / "release")
        install += [
            f'cp {quoted}/release "$root/fenceline-release"',
            'chroot "$root" sh /fenceline-release',
            'rm "$root/fenceline-release"',
        ]
    if debs := deb_files(guest):
        (inputs / "debs").mkdir()
        for path in debs:
            shutil.copy(path, inputs / "debs")
        install.append(f'cp -r {quoted}/debs "$root/fenceline-added"')
        # A .deb of a package that the recipe only unpacks replaces its download: installing it would cause a conflict.
        for name in packages.extract:
            if any(path.name.startswith(f"{name}_") for path in debs):
                install += [
                    f'rm -f "$root/fenceline-debs/{name}"_*.deb',
                    f'mv "$root/fenceline-added/{name}"_*.deb "$root/fenceline-debs/"',
                ]
        install += [
            'DEBIAN_FRONTEND=noninteractive chroot "$root" sh -c \'exec apt-get -o APT::Sandbox::User=root '
            "-o Dpkg::Options::=--force-confold "  # the recipe has changed some configuration files
            "-y -q --allow-downgrades --no-install-recommends install /fenceline-added/*.deb'",
            'rm -rf "$root/fenceline-added"',
        ]
    for name, content in guest.files.items():
        if isinstance(content, str):
            create_file(inputs / "files", name.lstrip("/"), content, 0o755 if content.startswith("#!") else 0o644)
            continue
        for entry in content.entries_at(name):
            mode = entry.mode & 0o777  # the copy is on the host, where it must not be setuid
            if entry.content is None:
                confined(inputs / "files", entry.name.lstrip("/")).mkdir(mode, parents=True, exist_ok=True)
            else:
                create_file(inputs / "files", entry.name.lstrip("/"), entry.content, mode)
    if guest.files:
        # Unpacked from inside, so that a link in the new system, such as /var/run, leads where it does in the guest.
        customize.append(
            f"tar -C {quoted}/files -c . | "
            'chroot "$root" tar -x --no-same-owner --no-overwrite-dir --keep-directory-symlink'
        )
    if guest.run:
        create_file(inputs, "run", "\n".join(["set -eux", *guest.run]) + "\n")
        customize += [
            "echo 'fenceline: running guest.run'",
            _PREPARE_CHROOT,
            f'cp {quoted}/run "$root/fenceline-run"',
            'chroot "$root" sh /fenceline-run',
            'rm "$root/fenceline-run"',
        ]
    return "\n".join(install), "\n".join(customize)


def _hook(scratch: Path, packages: Sequence[str], saves_layer: bool, extract: Sequence[str], install: str) -> str:
    """Return mmdebstrap's customize hook, which gets the new system's folder as $1.

    The hook installs ``packages``, writes ``scratch``/``LAYER`` if it ``saves_layer``, downloads the packages to
    ``extract``, runs the script ``install``, and copies the system to ``scratch``/root.
    """
    add_packages = f"""echo 'fenceline: adding packages to the cached layer'
DEBIAN_FRONTEND=noninteractive chroot "$root" apt-get -o APT::Sandbox::User=root -yq install {shlex.join(packages)}"""
    exclusions = shlex.join(f"--exclude={pattern}" for pattern in _NOT_IN_LAYER)
    return f"""#!/bin/sh
set -eu
root=$1 scratch={shlex.quote(str(scratch))}
{add_packages if packages else ""}
{f'{_TAR} {exclusions} -C "$root" -cf "$scratch/{LAYER}" .' if saves_layer else ""}
echo 'fenceline: downloading the kernel'
mkdir "$root/fenceline-debs"
# An "extract" package may be a metapackage (linux-image-amd64): its dependency is meant.
for name in {" ".join(extract)}; do
    real=$(chroot "$root" apt-cache depends "$name" |
        sed -n 's/^ *Depends: \\(linux-image-[0-9].*\\)/\\1/p')
    # In sid, that dependency is empty too, and names the packages with the kernel and its modules.
    parts=$(chroot "$root" apt-cache depends "${{real:-$name}}" |
        sed -nE 's/^ *Depends: (linux-(base|binary|modules)-[0-9].*)/\\1/p')
    chroot "$root" sh -c 'cd /fenceline-debs && exec apt-get -o APT::Sandbox::User=root download "$@"' \\
        download "${{real:-$name}}" $parts
done
sed -n 's/^Date: //p' "$root"/var/lib/apt/lists/*InRelease |
    while read -r day; do date -d "$day" +%s; done | sort -n | tail -n 1 >"$scratch/archive-date"
{install}
# mmdebstrap removes its folder when it ends. The copy leaves out what it has mounted in there.
mkdir "$scratch/root"
find "$root" -mindepth 1 -maxdepth 1 ! -name dev ! -name proc ! -name sys -exec cp -al -t "$scratch/root" {{}} +
cd "$scratch/root"
mkdir dev dev/pts dev/shm proc sys
"""


def _recipe_script(recipe: Path, kernels: Sequence[ImageKernel]) -> str:
    """Return the script that applies the folder ``recipe`` and the ``kernels``' modules to the system in $root."""
    modules = "\n".join(
        f'cp -r --no-preserve=ownership {shlex.quote(str(kernel.modules))} "$root/usr/lib/modules/{kernel.version}"'
        for kernel in kernels
    )
    return f"""
recipe={shlex.quote(str(recipe))}
echo 'fenceline: customizing'
mkdir -p "$root/usr/lib/fenceline" "$root/usr/lib/modules" "$root/fenceline-tools"
cp -r --no-preserve=ownership "$recipe/overlay/." "$root/"
{modules}
cp "$recipe/prune-modules" "$recipe/make-initrd" "$recipe/customize.sh" "$root/fenceline-tools/"
{_PREPARE_CHROOT}
chroot "$root" sh /fenceline-tools/customize.sh
"""


def _export_script(result: Path) -> str:
    """Return the script that writes ``OUTPUTS`` to ``result`` from the system in $root, preserving file owners."""
    return f"""
cd {shlex.quote(str(result))}
echo 'fenceline: writing the file system'
cat "$root/fenceline-out-vmlinuz" >vmlinuz
cat "$root/fenceline-out-initrd" >initrd
cat "$root/fenceline-out-packages" >packages.txt
rm "$root"/fenceline-out-*
# For reproducible builds, no timestamp in the image is later than the newest date in apt's InRelease files.
when=$(cat "$root/../archive-date")
find "$root" -newermt "@$when" -print0 | xargs -0r touch -h -d "@$when"
truncate -s {ROOTFS_SIZE} rootfs.ext4
E2FSPROGS_FAKE_TIME=$when mkfs.ext4 -q -F -m 0 -N 262144 -L fenceline -U {FS_UUID} \\
    -O ^metadata_csum,^64bit,^resize_inode -J size=16 \\
    -E lazy_itable_init=0,lazy_journal_init=0,packed_meta_blocks=1,hash_seed={FS_UUID} \\
    -d "$root" rootfs.ext4
"""


class _BuildProgress:
    """Turns mmdebstrap's output into short progress messages, and keeps its first error."""

    def __init__(self, progress: Callable[[str], None]) -> None:
        self._progress = progress
        self._start_s = HOST_CLOCK.now()
        self._stage = "starting"
        self.first_error = ""

    def line(self, text: str) -> None:
        """Process one line of the build's output."""
        if match := _STAGE.match(text):
            self._stage = next(group for group in match.groups() if group)
            self._progress(f"{self._elapsed()} {self._stage}")
        elif re.match(r"E:|W: Failed|mkfs|sh:|cp:|bwrap:|.*[Nn]o space left", text) or "error:" in text:
            self.first_error = self.first_error or text.strip()

    def tick(self) -> None:
        self._progress(f"{self._elapsed()} still {self._stage}")

    def _elapsed(self) -> str:
        return f"{HOST_CLOCK.now() - self._start_s:4.0f} s"


def _run_logged(sandbox: Sandbox, command: list[str], log: Path, build_progress: _BuildProgress) -> None:
    """Run one stage of the build, with its output in ``log``.

    Raises:
        ImageError: If the stage fails.
    """
    ended = threading.Event()

    def ticker() -> None:
        while not ended.wait(PROGRESS_INTERVAL_S):
            build_progress.tick()

    threading.Thread(target=ticker, daemon=True).start()
    try:
        with (
            log.open("a") as out,
            sandbox.running(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, errors="replace") as child,
        ):
            assert child.stdout is not None
            for line in child.stdout:
                out.write(line)
                out.flush()
                build_progress.line(line.rstrip())
            child.wait()
    finally:
        ended.set()
    if child.returncode:
        raise ImageError(_failure_message(child.returncode, build_progress.first_error, log))


def _failure_message(code: int, error: str, log: Path) -> str:
    text = log.read_text(errors="replace")
    cause = error or f"exit status {code}"
    if re.search(r"NO_PUBKEY|EXPKEYSIG|is not signed", text):
        return (
            "can't build the guest image: this host's keyring does not know the keys of the guest's release; "
            f"install or upgrade it: apt-get install debian-archive-keyring; log: {log}"
        )
    if re.search(r"Could not (resolve|connect)|Failed to fetch|Temporary failure resolving", text):
        return (
            "can't build the guest image: the Debian mirror of the host's apt sources did not "
            f"answer; check the network and `apt-get update`, then try again; log: {log}"
        )
    if "No space left on device" in text:
        return f"can't build the guest image: the disk is full; free some space; log: {log}"
    return f"can't build the guest image: {cause}; log: {log}"
