package main

import (
	"fmt"
	"log"
	"slices"
	"strings"
)

// laneLoops emits all NEON kernels except those for float matrix products.
func (a *neon) laneLoops() {
	for _, l := range slices.Concat(integerLoops, floatLoops) {
		a.laneLoop(l)
	}
	a.rowInt8()
}

// These maps are keyed by element size in bytes. They give the vector arrangement, and the
// instruction that moves a single element.
var (
	arrangements = map[int]string{1: "B16", 4: "S4", 8: "D2"}
	scalarMoves  = map[int]string{4: "FMOVS", 8: "FMOVD"}
)

// lanewise emits the instruction laneOpcodes[key] with the given registers.
func (a *neon) lanewise(key string, registers ...int) {
	e, ok := laneOpcodes[key]
	if !ok || strings.Count(e.text, "%") != len(registers) {
		log.Fatalf("laneOpcodes has no instruction %s that takes %d registers", key, len(registers))
	}
	a.word(e, registers...)
}

// whileLeft emits a loop that runs while at least n elements remain. `left` names the register that
// counts the remaining elements. Each iteration runs `body` and subtracts n from that register.
func (a *neon) whileLeft(left string, n int, body func()) {
	again, done := a.newLabel("again"), a.newLabel("done")
	a.op("SUBS $%d, %s", n, left)
	a.op("BLT %s", done)
	a.label(again)
	body()
	a.op("SUBS $%d, %s", n, left)
	a.op("BGE %s", again)
	a.label(done)
	a.op("ADD $%d, %s", n, left)
}

// storeLanes stores n consecutive registers, starting at register number `first`, and advances the
// pointer. `bytes` is the number of low bytes to store from each register.
func (a *neon) storeLanes(pointer string, first, n, bytes int) {
	if bytes == 16 {
		a.op("VST1.P %s, %d(%s)", laneList(first, n), 16*n, pointer)
		return
	}
	for r := first; r < first+n; r++ {
		if bytes == 1 {
			a.op("VST1.P V%d.B[0], 1(%s)", r, pointer)
		} else {
			a.op("%s.P F%d, %d(%s)", scalarMoves[bytes], r, bytes, pointer)
		}
	}
}

// laneList returns the assembler syntax for a list of n consecutive registers, starting at register
// number `first`.
func laneList(first, n int) string {
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprintf("V%d.S4", first+i)
	}
	return "[" + strings.Join(names, ", ") + "]"
}
