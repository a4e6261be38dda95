package model

import (
	"encoding/binary"
	"math"
	"slices"

	"choir.example/internal/raw"
)

// widens has, for each type of floats, a function that appends a tensor's values as float32.
var widens = map[string]func(to []float32, body []byte) []float32{
	"F32": func(to []float32, body []byte) []float32 { return append(to, raw.Floats(body)...) },
	"F64": widenEach(8, func(b []byte) float32 {
		return float32(math.Float64frombits(binary.LittleEndian.Uint64(b)))
	}),
	"F16": widenEach(2, func(b []byte) float32 { return fromHalf(binary.LittleEndian.Uint16(b)) }),
	"BF16": widenEach(2, func(b []byte) float32 {
		return math.Float32frombits(uint32(binary.LittleEndian.Uint16(b)) << 16)
	}),
}

func widenEach(size int, read func([]byte) float32) func([]float32, []byte) []float32 {
	return func(to []float32, body []byte) []float32 {
		to = slices.Grow(to, len(body)/size)
		for b := range slices.Chunk(body, size) {
			to = append(to, read(b))
		}
		return to
	}
}

// narrows has the way back for a finite value. It rounds to the nearest, ties to even.
var narrows = map[string]func(to []byte, v float32) []byte{
	"F64": func(to []byte, v float32) []byte {
		return binary.LittleEndian.AppendUint64(to, math.Float64bits(float64(v)))
	},
	"F16": func(to []byte, v float32) []byte { return binary.LittleEndian.AppendUint16(to, toHalf(v)) },
	"BF16": func(to []byte, v float32) []byte {
		bits := math.Float32bits(v)
		return binary.LittleEndian.AppendUint16(to, uint16((bits+0x7fff+bits>>16&1)>>16))
	},
}

// fromHalf reads an IEEE 754 number of 16 bits: a sign, five bits of exponent, ten of fraction.
func fromHalf(h uint16) float32 {
	exponent, fraction := int(h>>10&31), float64(h&1023)
	switch exponent {
	case 31:
		return float32(math.NaN()) // or infinite: no model may have either
	case 0:
		exponent = 1
	default:
		fraction += 1024
	}
	return float32(math.Ldexp(fraction, exponent-25)) * (1 - 2*float32(h>>15))
}

// toHalf returns the nearest finite such number.
func toHalf(v float32) uint16 {
	size := min(math.Abs(float64(v)), 65504)
	_, exponent := math.Frexp(max(size, 0x1p-14))
	steps := uint16(math.RoundToEven(math.Ldexp(size, 11-exponent))) // with the leading 1, if any
	return uint16(math.Float32bits(v)>>31)<<15 | (uint16(exponent+13)<<10 + steps)
}

// inOwnTypes returns all tensors in the types that they began with.
func (e *External) inOwnTypes(params []float32) []tensor {
	all := e.tensors(params)
	for i, t := range all[:len(e.trained)] {
		if narrow := narrows[e.Types[t.name]]; narrow != nil {
			all[i].dtype, all[i].body = e.Types[t.name], nil
			for _, v := range raw.Floats(t.body) {
				all[i].body = narrow(all[i].body, v)
			}
		}
	}
	return all
}
