TEXT ·Add(SB), 0, $0-8
	MOVQ y+0(FP), AX
	RET
