# What stands in the vDSO of a process whose wall clock is wrong. mod.rs copies it there, fills in the numbers, and lets
# the kernel's functions jump to the three entries. It may run at any address, and touches what a C function may touch.
#
# Wrong time = time + AHEAD + (time - SINCE) * RATE, all in nanoseconds.

    .section .rodata.rashomon_wrong_clock, "a"
    .balign 16
    .globl rashomon_wrong_clock
rashomon_wrong_clock:

.Lsince: .quad 0
.Lahead: .quad 0
# In units of 2^-32.
.Lrate: .quad 0

# The entries, eight bytes each.
    jmp .Lclock_gettime
    .balign 8
    jmp .Lgettimeofday
    .balign 8
    jmp .Ltime
    .balign 8

# int clock_gettime(clockid_t edi, struct timespec *rsi): only CLOCK_REALTIME (0) and CLOCK_REALTIME_COARSE (5) are wrong.
.Lclock_gettime:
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
    call .Lwrong_time
    mov [rsi], rax
    mov [rsi + 8], rdx
    xor eax, eax
2:  ret

# int gettimeofday(struct timeval *rdi, struct timezone *rsi)
.Lgettimeofday:
    mov eax, 96
    syscall
    test eax, eax
    jnz 2f
    test rdi, rdi
    jz 2f
    imul rax, [rdi], 1000000000
    imul rdx, [rdi + 8], 1000
    add rax, rdx
    call .Lwrong_time
    mov [rdi], rax
    mov rax, rdx
    xor edx, edx
    mov ecx, 1000
    div rcx
    mov [rdi + 8], rax
    xor eax, eax
2:  ret

# time_t time(time_t *rdi)
.Ltime:
    push rdi
    sub rsp, 16
    xor edi, edi
    mov rsi, rsp
    call .Lclock_gettime
    pop rax
    pop rcx
    pop rdi
    test rdi, rdi
    jz 2f
    mov [rdi], rax
2:  ret

# Nanoseconds in rax -> seconds in rax, and nanoseconds beyond them in rdx.
.Lwrong_time:
    mov rcx, rax
    sub rax, [rip + .Lsince]
    imul qword ptr [rip + .Lrate]
    shrd rax, rdx, 32
    add rax, rcx
    add rax, [rip + .Lahead]
    xor edx, edx
    mov ecx, 1000000000
    div rcx
    ret

# As long as mod.rs believes.
    .org rashomon_wrong_clock + 256
    .text
