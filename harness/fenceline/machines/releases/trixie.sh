#!/bin/sh
# What Debian 13 has otherwise than the recipe's last step knows it. Runs in the new root, before that; its paths are
# relative, so that a test may have another one.
set -eu

# The kernel's modules are compressed; what prunes them and what makes the initrd want them plain. Whole folders of real
# hardware's drivers are not worth unpacking.
for deb in fenceline-debs/linux-image-*.deb fenceline-debs/linux-modules-*.deb; do
    [ -e "$deb" ] || continue
    dpkg-deb -R "$deb" fenceline-kernel
    for hardware in sound drivers/gpu drivers/media drivers/iio drivers/staging drivers/hwmon drivers/net/ethernet \
        drivers/net/wireless; do
        rm -rf fenceline-kernel/usr/lib/modules/*/kernel/$hardware
    done
    python3 -c 'import lzma, pathlib
for packed in pathlib.Path("fenceline-kernel").rglob("*.ko.xz"):
    packed.with_suffix("").write_bytes(lzma.decompress(packed.read_bytes()))
    packed.unlink()'
    dpkg-deb -b -Znone fenceline-kernel "$deb" >/dev/null
    rm -rf fenceline-kernel
done

# In sid, the kernel has a package of its own, which does not put it into /boot.
for deb in fenceline-debs/linux-binary-*.deb; do
    [ -e "$deb" ] || continue
    dpkg-deb --fsys-tarfile "$deb" | tar -xO --wildcards '*/vmlinuz' >boot/vmlinuz-sid
    rm "$deb"
done

# stress-ng brings what draws on screens: no guest has one. libLLVM stays, because PostgreSQL compiles queries with it.
rm -f usr/lib/*/libgallium-*.so

# OCFS2 and ipvsadm have units of their own now, where the generator made them of init scripts: it gives those.
# In sid, systemd no longer has the generator.
generator=usr/lib/systemd/system-generators/systemd-sysv-generator
mkdir -p ${generator%/*}
cat >$generator <<'GENERATOR'
#!/bin/sh
for name in o2cb ocfs2 ipvsadm; do cp /usr/lib/systemd/system/$name.service "$1/"; done
GENERATOR
chmod +x $generator

# The file has no line for this any more that could be changed.
if [ -e etc/default/pacemaker ]; then echo PCMK_logfacility=none >>etc/default/pacemaker; fi

# The target for NFS's pipe file system is made by nfs-common's generator there, and the recipe removes generators.
mkdir -p etc/systemd/system
printf '[Unit]\nDescription=The pipe file system of NFS is mounted\n' >etc/systemd/system/rpc_pipefs.target
