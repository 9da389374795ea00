/* Defines the names of the file that is being compiled, after the precompiled header. See cc.sh. */
#define KBUILD_MODFILE FILE_KBUILD_MODFILE
#define KBUILD_BASENAME FILE_KBUILD_BASENAME
#define KBUILD_MODNAME FILE_KBUILD_MODNAME
#define __KBUILD_MODNAME FILE___KBUILD_MODNAME
