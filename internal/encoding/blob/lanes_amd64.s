//go:build !purego

#include "textflag.h"

// SHA-256 (FIPS 180-4, section 6.2.2) of eight messages, one in each 32-bit lane. Both kernels have
// the body in lanes_amd64.h, and differ in the functions of section 4.1.2. Each of those leaves its
// result in Y8, and may overwrite Y9 and Y10.

DATA byteSwap<>+0(SB)/8, $0x0405060700010203
DATA byteSwap<>+8(SB)/8, $0x0c0d0e0f08090a0b
GLOBL byteSwap<>(SB), RODATA|NOPTR, $16

// LOAD reads four big-endian words of lanes i and i+4. x is the lower half of y.
#define LOAD(i, x, y) \
	MOVQ (8*i)(SI), R8; \
	MOVQ (8*i+32)(SI), R9; \
	VMOVDQU (R8)(AX*1), x; \
	VINSERTI128 $1, (R9)(AX*1), y, y; \
	VPSHUFB Y14, y, y

// ROUND leaves the next e in d, and the next a in h.
#define ROUND(i, a, b, c, d, e, f, g, h) \
	VPBROADCASTD (4*i)(R8), Y8; \
	VPADDD (32*i)(BX), Y8, Y8; \
	VPADDD Y8, h, h; \
	CHOOSE(e, f, g); \
	VPADDD Y8, h, h; \
	BIG_SIGMA(e, 6, 11, 25); \
	VPADDD Y8, h, h; \
	VPADDD h, d, d; \
	MAJORITY(a, b, c); \
	VPADDD Y8, h, h; \
	BIG_SIGMA(a, 2, 13, 22); \
	VPADDD Y8, h, h

#define ADD_TO_STATE(i, y) \
	VPADDD (32*i)(DI), y, y; \
	VMOVDQU y, (32*i)(DI)

#define XOR_ROTATED(x, r) \
	VPSRLD $r, x, Y9; \
	VPSLLD $(32-r), x, Y10; \
	VPXOR Y9, Y10, Y9; \
	VPXOR Y9, Y8, Y8

#define SMALL_SIGMA(x, r1, r2, shift) \
	VPSRLD $shift, x, Y8; \
	XOR_ROTATED(x, r1); \
	XOR_ROTATED(x, r2)

#define BIG_SIGMA(x, r1, r2, r3) \
	SMALL_SIGMA(x, r1, r2, r3); \
	VPSLLD $(32-r3), x, Y9; \
	VPXOR Y9, Y8, Y8

#define CHOOSE(x, y, z) \
	VPXOR y, z, Y8; \
	VPAND x, Y8, Y8; \
	VPXOR z, Y8, Y8

#define MAJORITY(x, y, z) \
	VPXOR y, z, Y8; \
	VPAND y, z, Y9; \
	VPAND x, Y8, Y8; \
	VPXOR Y9, Y8, Y8

// func blocksAVX2(states *laneStates, data *[lanes]*byte, n int)
TEXT ·blocksAVX2(SB), 0, $2080-24
	MOVQ states+0(FP), DI
	MOVQ data+8(FP), SI
	MOVQ n+16(FP), DX
#include "lanes_amd64.h"

#undef SMALL_SIGMA
#undef BIG_SIGMA
#undef CHOOSE
#undef MAJORITY

#define SMALL_SIGMA(x, r1, r2, shift) \
	VPRORD $r1, x, Y8; \
	VPRORD $r2, x, Y9; \
	VPSRLD $shift, x, Y10; \
	VPTERNLOGD $0x96, Y10, Y9, Y8

#define BIG_SIGMA(x, r1, r2, r3) \
	VPRORD $r1, x, Y8; \
	VPRORD $r2, x, Y9; \
	VPRORD $r3, x, Y10; \
	VPTERNLOGD $0x96, Y10, Y9, Y8

#define CHOOSE(x, y, z) \
	VMOVDQA x, Y8; \
	VPTERNLOGD $0xca, z, y, Y8

#define MAJORITY(x, y, z) \
	VMOVDQA x, Y8; \
	VPTERNLOGD $0xe8, z, y, Y8

// func blocksAVX512(states *laneStates, data *[lanes]*byte, n int)
TEXT ·blocksAVX512(SB), 0, $2080-24
	MOVQ states+0(FP), DI
	MOVQ data+8(FP), SI
	MOVQ n+16(FP), DX
#include "lanes_amd64.h"

// func hasSHA() bool
TEXT ·hasSHA(SB), NOSPLIT, $0-1
	MOVL $7, AX
	XORL CX, CX
	CPUID
	BTL $29, BX
	SETCS ret+0(FP)
	RET
