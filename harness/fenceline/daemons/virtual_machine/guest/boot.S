/* The first sector: loads the program behind it, and goes on in protected mode. */
    .section .boot, "ax"
    .code16
    cli
    xorw %ax, %ax
    movw %ax, %ds
    movw %ax, %es
    movw %ax, %ss
    movw $0x7c00, %sp
    movw $packet, %si
    movb $0x42, %ah             /* read by sector; the BIOS has left the drive in DL */
    int $0x13
    jc failed
    inb $0x92, %al              /* all of the memory, not every second megabyte */
    orb $2, %al
    outb %al, $0x92
    lgdt table
    movl %cr0, %eax
    orl $1, %eax
    movl %eax, %cr0
    ljmp $8, $protected
failed:
    hlt
    jmp failed

    .code32
protected:
    movw $16, %ax
    movw %ax, %ds
    movw %ax, %es
    movw %ax, %ss
    movl $0x90000, %esp
    movl $bss, %edi
    movl $end, %ecx
    subl %edi, %ecx
    xorl %eax, %eax
    cld
    rep stosb
    call main

    .align 4
packet:
    .byte 16, 0
    .word 64                    /* sectors */
    .word 0, 0x7e0              /* to right behind this one */
    .quad 1                     /* from the second on */
gdt:
    .quad 0, 0x00cf9a000000ffff, 0x00cf92000000ffff
table:
    .word table - gdt - 1
    .long gdt
    .org 510
    .word 0xaa55

    .text
    .globl interrupt
interrupt:
    pushal
    cld
    call acknowledge
    popal
    iret

    .section .note.GNU-stack, "", @progbits
