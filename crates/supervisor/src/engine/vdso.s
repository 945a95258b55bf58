# A complete ELF file that replaces the vDSO (see vdso(7)). It reads the words of clock.rs, so reading the time needs no stop.
.pushsection .rodata.rashomon_vdso, "a"
.balign 16
.globl RASHOMON_VDSO
.hidden RASHOMON_VDSO
RASHOMON_VDSO:
.Lstart:
    # The header of a shared object for x86-64.
    .byte 0x7f, 'E', 'L', 'F', 2, 1, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0
    .short 3, 62
    .long 1
    .quad 0, .Lsegments - .Lstart, 0
    .long 0
    .short 64, 56, 2, 64, 0, 0
    # The supervisor makes its own system calls here, at offset 64.
    syscall
.balign 8
.Lsegments:
    # PT_LOAD and PT_DYNAMIC.
    .long 1, 5
    .quad 0, 0, 0, 1024, 1024, 4096
    .long 2, 4
    .quad .Ldynamic - .Lstart, .Ldynamic - .Lstart, .Ldynamic - .Lstart, 128, 128, 8
.Ldynamic:
    # DT_HASH, DT_STRTAB, DT_SYMTAB, DT_STRSZ, DT_SYMENT; DT_VERDEF, DT_VERSYM, DT_NULL.
    .quad 4, .Lhash - .Lstart, 5, .Lnames - .Lstart, 6, .Lsymbols - .Lstart, 10, .Lnames_end - .Lnames, 11, 24
    .quad 0x6ffffffc, .Lversion - .Lstart, 0x6ffffff0, .Lsymbol_versions - .Lstart, 0, 0
.Lversion:
    # The one version, with the hash of its name.
    .short 1, 0, 2, 1
    .long 0x3ae75f6, 20, 0, .Lname_version - .Lnames, 0
.Lsymbol_versions:
    .short 0, 2, 2, 2
.Lhash:
    # One bucket, whose chain has all symbols.
    .long 1, 4, 3, 0, 0, 1, 2
.balign 8
.Lsymbols:
    .quad 0, 0, 0
.irp function, clock_gettime, gettimeofday, time
    .long .Lname_\function - .Lnames
    .byte 0x12, 0
    .short 1
    .quad .L\function - .Lstart, 0
.endr
.Lnames:
    .byte 0
.Lname_version:
    .asciz "LINUX_2.6"
.irp function, clock_gettime, gettimeofday, time
.Lname_\function:
    .asciz "__vdso_\function"
.endr
.Lnames_end:

# Returns the seconds in rax and the nanoseconds in rdx, of the wall clock if r8d is not 0. Keeps rdi and rsi.
.Lnow:
    movabs r9, {clock}
    # A thread that waits for the time in a loop lets the others run.
    dec qword ptr [r9 + 16]
    jns 2f
    mov eax, 24
    syscall
2:  add qword ptr [r9], 50
    mov rax, qword ptr [r9]
    test r8d, r8d
    jz 3f
    add rax, qword ptr [r9 + 8]
3:  xor edx, edx
    mov ecx, 1000000000
    div rcx
    ret

.Lclock_gettime:
    # The bits of CLOCK_REALTIME, CLOCK_REALTIME_COARSE, CLOCK_REALTIME_ALARM and CLOCK_TAI.
    xor r8d, r8d
    cmp edi, 11
    ja 2f
    mov eax, 0x921
    bt eax, edi
    setc r8b
2:  call .Lnow
    mov qword ptr [rsi], rax
    mov qword ptr [rsi + 8], rdx
    xor eax, eax
    ret

.Lgettimeofday:
    mov r8d, 1
    call .Lnow
    test rdi, rdi
    jz 2f
    mov qword ptr [rdi], rax
    mov eax, edx
    xor edx, edx
    mov ecx, 1000
    div ecx
    mov qword ptr [rdi + 8], rax
2:  test rsi, rsi
    jz 3f
    mov qword ptr [rsi], 0
3:  xor eax, eax
    ret

.Ltime:
    mov r8d, 1
    call .Lnow
    test rdi, rdi
    jz 2f
    mov qword ptr [rdi], rax
2:  ret

.org .Lstart + 1024
.popsection
