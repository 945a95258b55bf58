# A complete ELF program. It creates a symbolic link whose target is its argument, and exits when that link has been removed.
# After an error, the exit status is the error number.
#
# Each label starts with the name of this file: link-time optimization joins the assembly of all crates.

    .set .Llink_LOAD_ADDRESS, 0x400000
    .set .Llink_POLL_NS, 10000000
    .set .Llink_EEXIST, 17
    .set .Llink_NANOSLEEP, 35
    .set .Llink_SYMLINK, 88
    .set .Llink_READLINK, 89
    .set .Llink_EXIT_GROUP, 231

    .pushsection .rodata.rashomon_link_program, "a"
    .balign 16
    .globl rashomon_link_program
rashomon_link_program:
.Llink_file:
    # The header of an executable for x86-64, with one segment.
    .byte 0x7f, 'E', 'L', 'F', 2, 1, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0
    .short 2, 62
    .long 1
    .quad .Llink_LOAD_ADDRESS + .Llink_start - .Llink_file, .Llink_segment - .Llink_file, 0
    .long 0
    .short 64, 56, 1, 0, 0, 0
.Llink_segment:
    # PT_LOAD: the whole file is readable and executable.
    .long 1, 5
    .quad 0, .Llink_LOAD_ADDRESS, .Llink_LOAD_ADDRESS, {file_bytes}, {file_bytes}, 4096

.Llink_start:
    # argv[1]
    mov rbx, qword ptr [rsp + 16]
.Llink_create:
    mov rdi, rbx
    lea rsi, [rip + .Llink_path]
    mov eax, offset .Llink_SYMLINK
    syscall
    neg eax
    jz .Llink_wait
    cmp eax, offset .Llink_EEXIST
    jne .Llink_exit
    # The link of another process is still there.
    call .Llink_sleep
    jmp .Llink_create

.Llink_wait:
    call .Llink_sleep
    # It reads one byte of the target into the stack.
    lea rdi, [rip + .Llink_path]
    mov rsi, rsp
    mov edx, 1
    mov eax, offset .Llink_READLINK
    syscall
    test eax, eax
    jg .Llink_wait
    xor eax, eax

.Llink_exit:
    mov edi, eax
    mov eax, offset .Llink_EXIT_GROUP
    syscall

.Llink_sleep:
    lea rdi, [rip + .Llink_pause]
    xor esi, esi
    mov eax, offset .Llink_NANOSLEEP
    syscall
    ret

.Llink_pause:
    .quad 0, .Llink_POLL_NS

    # link_program.rs appends the path of the link.
    .org .Llink_file + {code_bytes}
.Llink_path:
    .popsection
