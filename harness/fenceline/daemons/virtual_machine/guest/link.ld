/* As the BIOS and the first sector put it into memory: the file is what the disk begins with. */
OUTPUT_FORMAT(binary)
SECTIONS {
    . = 0x7c00;
    .program : { *(.boot) *(.text .text.*) *(.rodata .rodata.*) *(.data .data.*) }
    ASSERT(. <= 0x7e00 + 64 * 512, "more than the first sector loads")
    . = 0x100000;
    .bss (NOLOAD) : { bss = .; *(.bss .bss.* COMMON) . = ALIGN(4); end = .; }
    /DISCARD/ : { *(.eh_frame) *(.note*) *(.comment) }
}
