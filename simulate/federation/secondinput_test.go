package federation

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"

	"choir.example/internal/eval"
	"choir.example/internal/secagg"
	"choir.example/model"
)

// A curious coordinator need not use choir's code. This file parses masked inputs independently,
// following internal/secagg/DESIGN.md, and adds up the inputs of arbitrary nodes.

// splitPayload returns a masked payload without its second input, and that input if there is one.
func splitPayload(payload []byte, view [32]byte) (first, second []byte) {
	_, second = readInput(payload[bytes.Index(payload, view[:])-1:])
	return payload[:len(payload)-len(second)], second
}

// readInput returns the numbers of a masked input or sum by section, and the bytes that follow it.
func readInput(b []byte) (sections [][]int64, rest []byte) {
	const head, sectionSize = 1 + 32 + 8 + 8 + 1 + 4, 6
	le := binary.LittleEndian
	end := head + sectionSize*int(le.Uint32(b[head-4:]))
	rest = b[end:]
	for s := range slices.Chunk(b[head:end], sectionSize) {
		numbers, bits, signed := make([]int64, le.Uint32(s)), int(s[4]), s[5]&1 == 1
		for i := range numbers {
			for k, at := 0, i*bits; k < bits; k, at = k+1, at+1 {
				numbers[i] |= int64(rest[at/8]>>(at%8)&1) << k
			}
			if signed {
				numbers[i] = numbers[i] << (64 - bits) >> (64 - bits)
			}
		}
		sections, rest = append(sections, numbers), rest[(len(numbers)*bits+63)/64*8:]
	}
	return sections, rest
}

// openSecondInputs adds up the second inputs of every subset of the nodes that masked for the same
// fixed set, including single nodes. It calls found with each sum whose masks cancel out.
func (c *curious) openSecondInputs(
	inputs map[string][]byte, found func([]string, model.Evaluation),
) {
	byView := map[[32]byte][]string{}
	for _, name := range slices.Sorted(maps.Keys(inputs)) {
		view := [32]byte(inputs[name][1:])
		byView[view] = append(byView[view], name)
	}
	for _, senders := range byView {
		for choice := secagg.Set(1); choice < 1<<len(senders); choice++ {
			var nodes []string
			var sum secagg.Sum
			for i := range choice.All() {
				input, err := secagg.DecodeSum(inputs[senders[i]])
				c.must(err)
				c.must(sum.Add(input))
				nodes = append(nodes, senders[i])
			}
			if e := evaluationOf(sum.Encode(nil)); plausible(e) {
				found(nodes, e)
			} else if choice.Len() == len(senders) {
				c.closed++
			}
		}
	}
}

// evaluationOf reads a sum of second inputs. Its first section counts the nodes.
func evaluationOf(sum []byte) model.Evaluation {
	s, _ := readInput(sum)
	e, rest := model.Evaluation{Examples: s[1][0], Correct: s[2][0], Loss: s[3][0]}, s[4:]
	if len(rest) >= 2 && len(rest[0]) == eval.Bins {
		e.Positives, e.Negatives, rest = rest[0], rest[1], rest[2:]
	}
	e.Sums = slices.Concat(rest...)
	return e
}

// plausible reports whether e looks like a real evaluation from a few small nodes. Masked numbers
// pass with a probability below 2^-36.
func plausible(e model.Evaluation) bool {
	return e.Examples < 1<<9 && e.Correct <= e.Examples && e.Loss <= e.Examples<<26
}
