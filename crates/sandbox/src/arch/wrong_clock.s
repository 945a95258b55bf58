# Code for the vDSO of a process with a wrong wall clock. clock/vdso.rs copies it there, fills in the numbers, and makes the kernel's
# functions jump to the three entries. It is position-independent, and follows the calling convention of C.
#
# Wrong time = time + AHEAD + (time - SINCE) * RATE, all in nanoseconds. STROBE is added while the time has the bit STROBE_BIT.
#
# Each label starts with the name of this file: link-time optimization joins the assembly of all crates.

    .pushsection .rodata.rashomon_wrong_clock, "a"
    .balign 16
    .globl rashomon_wrong_clock
rashomon_wrong_clock:

.Lwrong_clock_since: .quad 0
.Lwrong_clock_ahead: .quad 0
# In units of 2^-32.
.Lwrong_clock_rate: .quad 0
.Lwrong_clock_strobe: .quad 0
.Lwrong_clock_strobe_bit: .quad 0

# The entries, eight bytes each.
    jmp .Lwrong_clock_clock_gettime
    .balign 8
    jmp .Lwrong_clock_gettimeofday
    .balign 8
    jmp .Lwrong_clock_time
    .balign 8

# int clock_gettime(clockid_t edi, struct timespec *rsi): only CLOCK_REALTIME (0) and CLOCK_REALTIME_COARSE (5) are wrong.
.Lwrong_clock_clock_gettime:
    mov eax, 228
    syscall
    test eax, eax
    jnz 2f
    test edi, edi
    jz 3f
    cmp edi, 5
    jne 2f
3:  imul rax, [rsi], 1000000000
    add rax, [rsi + 8]
    call .Lwrong_clock_convert
    mov [rsi], rax
    mov [rsi + 8], rdx
    xor eax, eax
2:  ret

# int gettimeofday(struct timeval *rdi, struct timezone *rsi)
.Lwrong_clock_gettimeofday:
    mov eax, 96
    syscall
    test eax, eax
    jnz 2f
    test rdi, rdi
    jz 2f
    imul rax, [rdi], 1000000000
    imul rdx, [rdi + 8], 1000
    add rax, rdx
    call .Lwrong_clock_convert
    mov [rdi], rax
    mov rax, rdx
    xor edx, edx
    mov ecx, 1000
    div rcx
    mov [rdi + 8], rax
    xor eax, eax
2:  ret

# time_t time(time_t *rdi)
.Lwrong_clock_time:
    push rdi
    sub rsp, 16
    xor edi, edi
    mov rsi, rsp
    call .Lwrong_clock_clock_gettime
    pop rax
    pop rcx
    pop rdi
    test rdi, rdi
    jz 2f
    mov [rdi], rax
2:  ret

# Nanoseconds in rax -> seconds in rax, and nanoseconds beyond them in rdx.
.Lwrong_clock_convert:
    mov rcx, rax
    sub rax, [rip + .Lwrong_clock_since]
    imul qword ptr [rip + .Lwrong_clock_rate]
    shrd rax, rdx, 32
    add rax, rcx
    add rax, [rip + .Lwrong_clock_ahead]
    test [rip + .Lwrong_clock_strobe_bit], rcx
    jz 2f
    add rax, [rip + .Lwrong_clock_strobe]
2:  xor edx, edx
    mov ecx, 1000000000
    div rcx
    ret

# vdso.rs expects this length.
    .org rashomon_wrong_clock + 288
    .popsection
