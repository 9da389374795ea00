"""Facts about the file systems of a topology."""

#: The directory of a file system that its NFS service exports.
EXPORT_DIRECTORY = "export"

#: These use the kernel's distributed lock manager, and freeze until a lost node is fenced. NFS is not among them: the
#: export of a failover service must have one writer at a time, or two servers' caches would corrupt it.
CLUSTER_FILESYSTEMS = frozenset({"gfs2", "ocfs2"})

#: GFS2's smallest journal, in bytes. A disk needs one per node, plus some spare space.
MIN_JOURNAL_BYTES = 8 * 2**20


def journal_problems(path: str, size: int, journals: int) -> list[str]:
    """Return a message if ``size`` bytes are too small for a cluster file system with this many ``journals``.

    ``path`` is the position of the disk's settings in the topology file, for the message.
    """
    minimum = MIN_JOURNAL_BYTES * (journals + 4)
    return (
        []
        if size >= minimum
        else [f"{path}.size: {size // 2**20}M is too little for {journals} journals, use at least {minimum // 2**20}M"]
    )
