package csource

import (
	_ "embed"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// routines holds the C helper functions that generated code calls. They are separated by blank
// lines, and each one follows the functions that it calls.
//
//go:embed routines.c.in
var routines string

// program accumulates the C code being generated. $ is a placeholder for the name prefix.
type program struct {
	tables    strings.Builder // constant arrays
	functions strings.Builder // exported C functions other than predict()
	body      strings.Builder // body of predict
	count     int             // number of tables and vectors declared so far
	stack     int             // total bytes of local arrays in the C function predict()
	overflow  bool            // true if any constant is not finite
}

// vector is a local array of floats.
type vector struct {
	name string
	len  int
	// zero marks the elements that are always 0, such as unused piecewise-linear features. It is
	// nil if no such element is known.
	zero []bool
}

// isZero reports whether element i is known to be always 0.
func (v vector) isZero(i int) bool { return v.zero != nil && v.zero[i] }

// emit appends a statement to the generated C function predict().
func (p *program) emit(format string, args ...any) {
	for line := range strings.SplitSeq(fmt.Sprintf(format, args...), "\n") {
		p.body.WriteString("  " + line + "\n")
	}
}

// vector declares an uninitialised array of n floats.
func (p *program) vector(n int) vector {
	p.count++
	p.stack += 4 * n
	v := vector{name: fmt.Sprint("v", p.count), len: n}
	p.emit("float %s[%d];", v.name, n)
	return v
}

// zeros declares an array and fills it with zeros. It avoids an initialiser, for which compilers
// would call memset.
func (p *program) zeros(n int) vector {
	v := p.vector(n)
	p.emit("$zero(%s, %d);", v.name, n)
	return v
}

// table emits a constant array and returns its name. C does not allow empty arrays, so an empty
// table gets a single 0.
func table[T any](p *program, ctype string, values []T, literal func(T) string) string {
	if len(values) == 0 {
		values = make([]T, 1)
	}
	p.count++
	name, width := fmt.Sprint("$t", p.count), math.MaxInt16
	fmt.Fprintf(&p.tables, "static const %s %s[%d] = {", ctype, name, len(values))
	for _, v := range values {
		text := literal(v)
		if width += len(text) + 2; width > 100 {
			p.tables.WriteString("\n ")
			width = len(text) + 3
		}
		p.tables.WriteString(" " + text + ",")
	}
	p.tables.WriteString("\n};\n")
	return name
}

func (p *program) floats(v []float32) string   { return table(p, "float", v, p.float) }
func (p *program) doubles(v ...float64) string { return table(p, "double", v, p.double) }
func (p *program) int8s(v []int8) string       { return table(p, "int8_t", v, decimal) }
func (p *program) bytes(v []byte) string       { return table(p, "uint8_t", v, decimal) }

// indices emits a table of non-negative integers, using the narrowest C type that holds them.
func indices[T int | float32](p *program, v []T) string {
	ctype := "int32_t"
	if top := slices.Max(append([]T{0}, v...)); top < 1<<8 {
		ctype = "uint8_t"
	} else if top < 1<<16 {
		ctype = "uint16_t"
	}
	return table(p, ctype, v, decimal)
}

// stringTable emits a table of length-prefixed strings. The strings may contain any byte, including
// 0.
func (p *program) stringTable(texts []string) string {
	var all []byte
	for _, text := range texts {
		all = append(all, slices.Repeat([]byte{255}, len(text)/255)...)
		all = append(append(append(all, byte(len(text)%255)), text...), 0)
	}
	return p.bytes(all)
}

// packBits packs flags into bits, starting with the least significant bit of each byte.
func packBits[T int8 | byte](flags []T) []byte {
	bits := make([]byte, (len(flags)+7)/8)
	for i, flag := range flags {
		if flag != 0 {
			bits[i/8] |= 1 << (i % 8)
		}
	}
	return bits
}

func decimal[T int | int8 | byte | float32](v T) string { return strconv.Itoa(int(v)) }

func (p *program) float(v float32) string  { return p.literal(float64(v), 32) + "f" }
func (p *program) double(v float64) string { return p.literal(v, 64) }

// literal returns the shortest C literal that parses back to exactly v.
func (p *program) literal(v float64, bits int) string {
	p.overflow = p.overflow || math.IsNaN(v-v)
	text := strconv.FormatFloat(v, 'g', -1, bits)
	if !strings.ContainsAny(text, ".e") {
		text += ".0"
	}
	return text
}

var routineName = regexp.MustCompile(`(?m)^static [^$]*(\$\w+\()`)

// definitions returns the C code that follows the declarations. It includes only the routines that
// are called, because compilers warn about unused functions.
func (p *program) definitions() string {
	code := p.functions.String() + "int $predict(const $input *in, $answer *answer) {\n" +
		p.body.String() + "}\n"
	for _, routine := range slices.Backward(strings.Split(strings.TrimSpace(routines), "\n\n")) {
		if name := routineName.FindStringSubmatch(routine); name == nil ||
			strings.Contains(code, name[1]) {
			code = routine + "\n\n" + code
		}
	}
	return "\n#include <stdint.h>\n\n" + p.tables.String() + "\n" + code
}
