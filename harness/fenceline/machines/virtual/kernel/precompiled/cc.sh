#!/bin/bash
# Runs gcc for the kernel's build, with a precompiled header where that is safe: parsing is three quarters of the work.
# `python -m benchmarks.kernel_build` compares the objects with those of plain gcc.
shopt -s extglob
here=${0%/*} source=${!#}
fast=(-w -pipe -ftrack-macro-expansion=0 --param ggc-min-heapsize=1048576 -fpch-deps)

case $source in
    "$here"/*.c) # `make FOLDER/NAME.s` supplies the kernel's options for a header
        options=()
        for argument in "${@:1:$#-3}"; do [[ $argument == @(-S|-fverbose-asm|-D*KBUILD_*) ]] || options+=("$argument"); done
        exec gcc "${options[@]}" "${fast[@]}" -x c-header -o "${source%.c}.h.gch" "$source" ;;
    net/*.c | drivers/@(net|target|block/drbd)/*.c | fs/@(nfs*|lockd|dlm)/*.c | kernel/bpf/*.c) header=network ;;
    @(fs|block|mm|drivers/md|drivers/scsi)/*.c) header=storage ;;
    @(kernel|drivers|lib|crypto|ipc|security)/*.c) header=base ;;
    *) exec gcc "$@" ;;
esac

# A macro that a file defines above its includes would not reach the precompiled ones. pr_fmt only prefixes messages.
if awk '/^(static|[{])/ { exit }
        /^# *(define|undef)/ && !/(pr|dev)_fmt|CREATE_TRACE_POINTS/ { defines = 1 }
        defines && /^# *include <(linux|net)/ { exit 1 }' "$source"; then
    # gcc rejects a precompiled header if the command line gives one of its macros another value.
    options=("${@/#-DKBUILD_/-DFILE_KBUILD_}")
    options=("${options[@]/#-D__KBUILD_/-DFILE___KBUILD_}")
    options=("${options[@]/#*\/compiler-version.h/$here/names.h}") # that header refuses a second inclusion
    # This fails if the file has options of its own, or uses a name that the additional headers declare.
    gcc -include "$here/$header.h" "${fast[@]}" "${options[@]}" 2>/dev/null && exit
fi
echo "  plain   $source"
exec gcc "${fast[@]}" "$@"
