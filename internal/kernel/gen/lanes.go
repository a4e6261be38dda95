package main

import (
	"cmp"
	"fmt"
	"log"
	"math"
	"strconv"
	"strings"
)

// laneLoop describes a NEON kernel that iterates over slices of equal length.
//
// The `body` field lists the steps that process one vector, separated by semicolons or newlines. A
// step is an operation from laneOpcodes followed by its operands, with the destination first. An
// operand is a scalar parameter, a float32 constant such as #1.5, or a variable. Each variable is
// assigned a register.
//
// There are three special steps:
//
//   - "load x" copies data from the slice x to the register x.
//   - "store x" copies data from the register x to the slice x.
//   - "once x" must precede any step that adds x to a sum.
//
// The last few elements of a slice are loaded one at a time and broadcast to all lanes, so that
// they give the same results as at any other position. For these elements, "once x" clears all
// lanes except the first, so that the sum includes each element only once.
type laneLoop struct {
	name, body string
	params     string // parameter list; each parameter has an explicit type

	double bool // whether a vector holds two 64-bit elements instead of four 32-bit ones
	copies int  // unroll factor of the main loop; 0 means 4
	// `total` describes how the kernel's partial results are combined into its return value. It is
	// nil if the kernel returns nothing. The loop body accumulates the partial results in a
	// variable that is also named "total".
	total *reduction
}

// reduction describes how a NEON kernel combines the partial results in its vector registers into
// one return value.
type reduction struct {
	result string   // Go type of the result
	start  string   // initial value of each lane; empty means 0
	merge  string   // opcode that combines two vectors
	across []string // opcodes that reduce a vector to its first lane
}

var (
	summed       = &reduction{"float32", "", "fadd.4s", []string{"faddp.4s", "faddp.4s"}}
	summedDouble = &reduction{"float32", "", "fadd.2d", []string{"faddp.2d", "fcvtn.2s"}}
	counted      = &reduction{"int", "", "add.2d", []string{"addp.2d"}}
)

func largest(start string) *reduction {
	return &reduction{"float32", start, "fmax.4s", []string{"fmaxv.4s"}}
}

// laneWalk holds the generator's state while it emits the NEON kernel for one laneLoop. In the
// emitted code, register R0 holds the number of remaining elements.
type laneWalk struct {
	*neon
	laneLoop
	steps  [][]string
	slices map[string]laneSlice
	shared map[string]int // register number of each scalar parameter and constant, by name
	// The `own` field maps each variable of the loop body to its first register. A variable has one
	// register for each unrolled copy of the body. Scalar parameters and constants do not count as
	// variables.
	own  map[string]int
	used int // number of vector registers in use
}

// laneSlice describes a slice parameter of a NEON kernel. The kernel keeps two pointer registers
// for the slice, one for loads and one for stores.
type laneSlice struct {
	from, to string
	size     int // element size in bytes
}

// laneLoop emits a kernel with three loops: over several vectors at a time, over single vectors,
// and over single elements.
func (a *neon) laneLoop(l laneLoop) {
	l.copies = cmp.Or(l.copies, 4)
	w := &laneWalk{neon: a, laneLoop: l, slices: map[string]laneSlice{},
		shared: map[string]int{}, own: map[string]int{}}
	for step := range strings.Lines(strings.ReplaceAll(l.body, ";", "\n")) {
		if words := strings.Fields(step); len(words) > 0 {
			w.steps = append(w.steps, words)
		}
	}
	result, lanes := "", 4
	if l.total != nil {
		result = l.total.result
	}
	if l.double {
		lanes = 2
	}
	a.function(l.name+"NEON", strings.TrimSpace("("+l.params+") "+result))
	w.parameters()
	w.registers()
	for _, p := range [][2]int{{l.copies, lanes}, {1, lanes}, {1, 1}} {
		a.whileLeft("R0", p[0]*p[1], func() { w.pass(p[0], p[1]) })
	}
	if l.total != nil {
		w.reduce()
	}
	a.op("RET")
}

// parameters emits code that loads the kernel's arguments into registers: the length of the first
// slice, the address of each slice, and the scalars.
func (w *laneWalk) parameters() {
	for i, param := range strings.Split(w.params, ", ") {
		name, kind, _ := strings.Cut(param, " ")
		element, slice := strings.CutPrefix(kind, "[]")
		if !slice {
			w.op("%s %s, R15", map[int]string{4: "MOVW", 8: "MOVD"}[sizeOf(kind)], w.argument(name))
			w.share(name, sizeOf(kind))
			continue
		}
		if i == 0 {
			w.op("MOVD %s, R0", w.argument(name+"_len"))
		}
		s := laneSlice{fmt.Sprint("R", 1+2*i), fmt.Sprint("R", 2+2*i), sizeOf(element)}
		w.op("MOVD %s, %s", w.argument(name+"_base"), s.from)
		if strings.Contains(w.body, "store "+name) {
			w.op("MOVD %s, %s", s.from, s.to)
		}
		w.slices[name] = s
	}
}

// share emits code that copies a scalar from R15 to all lanes of a new vector register, and records
// that register under the given name. `size` is the scalar's size in bytes.
func (w *laneWalk) share(name string, size int) {
	w.shared[name] = w.take(1)
	w.op("VDUP R15, V%d.%s", w.shared[name], arrangements[size])
}

// take allocates n consecutive vector registers and returns the first.
func (w *laneWalk) take(n int) int {
	if w.used += n; w.used > 32 {
		log.Fatalf("%s needs more than 32 registers", w.name)
	}
	return w.used - n
}

// registers allocates registers for each operand, and initialises those that hold constants and
// totals.
func (w *laneWalk) registers() {
	for _, step := range w.steps {
		for _, name := range step[1:] {
			w.declare(name)
		}
	}
	if w.total == nil {
		return
	}
	for c := range w.copies {
		r := w.register("total", c)
		if w.total.start == "" {
			w.lanewise("eor.16b", r, r, r)
		} else {
			w.declare(w.total.start)
			w.op("VMOV V%d.B16, V%d.B16", w.shared[w.total.start], r)
		}
	}
}

func (w *laneWalk) declare(name string) {
	_, shared := w.shared[name]
	if _, own := w.own[name]; own || shared {
		return
	}
	if name[0] != '#' {
		w.own[name] = w.take(w.copies)
		return
	}
	value, err := strconv.ParseFloat(name[1:], 32)
	if err != nil {
		log.Fatalf("%s: %v", w.name, err)
	}
	w.op("MOVD $0x%08x, R15 // %s", math.Float32bits(float32(value)), name[1:])
	w.share(name, 4)
}

// register returns the number of the vector register that holds the named operand in copy c of the
// unrolled loop body.
func (w *laneWalk) register(name string, c int) int {
	if r, ok := w.shared[name]; ok {
		return r
	}
	return w.own[name] + c
}

// pass emits one loop iteration, which processes `copies` vectors of `lanes` elements each. The
// instructions for the different vectors are interleaved, so that an in-order processor such as the
// Cortex-A53 rarely stalls.
func (w *laneWalk) pass(copies, lanes int) {
	for _, step := range w.steps {
		s, first := w.slices[step[1]], w.register(step[1], 0)
		switch step[0] {
		case "load":
			w.load(s, first, copies, lanes)
		case "store":
			w.storeLanes(s.to, first, copies, lanes*s.size)
		case "once":
			// A single element has been broadcast to all lanes, but must be added to the sum only
			// once. Clear the other lanes with a scalar move of the register to itself.
			if lanes == 1 {
				w.op("%s F%d, F%[2]d", map[bool]string{false: "FMOVS", true: "FMOVD"}[w.double], first)
			}
		default:
			for c := range copies {
				var registers []int
				for _, name := range step[1:] {
					registers = append(registers, w.register(name, c))
				}
				w.lanewise(step[0], registers...)
			}
		}
	}
}

// load loads the next elements of a slice into consecutive registers, starting at first.
func (w *laneWalk) load(s laneSlice, first, copies, lanes int) {
	switch bytes := lanes * s.size; {
	case lanes == 1:
		w.op("VLD1R.P %d(%s), [V%d.%s]", bytes, s.from, first, arrangements[bytes])
	case bytes == 16:
		w.op("VLD1.P %d(%s), %s", 16*copies, s.from, laneList(first, copies))
	default:
		for c := range copies {
			w.op("%s.P %d(%s), F%d", scalarMoves[bytes], bytes, s.from, first+c)
		}
	}
}

// reduce emits code that combines the partial results of all unrolled copies and lanes, and stores
// the outcome as the kernel's return value.
func (w *laneWalk) reduce() {
	total := w.own["total"]
	for half := w.copies / 2; half > 0; half /= 2 {
		for c := range half {
			w.lanewise(w.total.merge, total+c, total+c, total+c+half)
		}
	}
	for _, op := range w.total.across {
		w.lanewise(op, []int{total, total, total}[:strings.Count(laneOpcodes[op].text, "%")]...)
	}
	w.op("%s F%d, %s", scalarMoves[sizeOf(w.total.result)], total, w.argument("ret"))
}
