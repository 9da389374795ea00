/* The boot sector: loads the program from the following sectors, and runs it in 32-bit protected mode. */
    .section .boot, "ax"
    .code16
    cli
    xorw %ax, %ax
    movw %ax, %ds
    movw %ax, %es
    movw %ax, %ss
    movw $0x7c00, %sp
    movw $disk_address_packet, %si
    movb $0x42, %ah             /* BIOS extended read; the boot drive is still in DL */
    int $0x13
    jc failed
    inb $0x92, %al              /* enable the A20 line, to address more than 1 MiB */
    orb $2, %al
    outb %al, $0x92
    lgdt gdt_pointer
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
disk_address_packet:
    .byte 16, 0
    .word 64                    /* number of sectors */
    .word 0, 0x7e0              /* destination: right after the boot sector */
    .quad 1                     /* first sector to read */
gdt:
    .quad 0, 0x00cf9a000000ffff, 0x00cf92000000ffff
gdt_pointer:
    .word gdt_pointer - gdt - 1
    .long gdt
    .org 510
    .word 0xaa55

    .text
    .globl interrupt
interrupt:
    pushal
    cld
    call acknowledge_interrupt
    popal
    iret

    .section .note.GNU-stack, "", @progbits
