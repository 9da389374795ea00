/* The memory layout that the BIOS and the boot sector set up. The output file is the start of the disk image. */
OUTPUT_FORMAT(binary)
SECTIONS {
    . = 0x7c00;
    .program : { *(.boot) *(.text .text.*) *(.rodata .rodata.*) *(.data .data.*) }
    ASSERT(. <= 0x7e00 + 64 * 512, "the program is larger than the 64 sectors that the boot sector loads")
    . = 0x100000;
    .bss (NOLOAD) : { bss = .; *(.bss .bss.* COMMON) . = ALIGN(4); end = .; }
    /DISCARD/ : { *(.eh_frame) *(.note*) *(.comment) }
}
