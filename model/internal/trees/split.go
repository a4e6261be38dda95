package trees

// split decides which rows of a node go to its right child. The zero value sends none.
//
// Its code is one parameter. That of an ordered input has, from the highest bit: 12 bits for the
// input, 3 for the share, 1 for missing values, and 8 for the threshold. A negative code -1-n
// refers to the sets from word n on: a code without threshold, and then a bit for each bin.
type split struct {
	input int
	// Eighths of the training rows that went right, rounded down. It weighs the children if the input
	// is unknown.
	rightEighths int
	threshold    int // the last bin that goes left
	missingRight bool
	set          []float32 // words, lowest bit first, of the bins that go right
}

const (
	missingBit = 1 << 8
	shareShift = 9
	inputShift = 12
	shares     = 8
)

func (s *split) isLeaf() bool { return s.threshold == 0 && s.set == nil }

// goesRight reports whether a bin of the split's input goes right.
func (s *split) goesRight(bin int) bool {
	switch {
	case s.set != nil:
		return s.has(uint(bin)) == 1
	case bin == 0:
		return s.missingRight
	}
	return s.threshold > 0 && bin > s.threshold
}

// has is 1 if a bin is in the set, and otherwise 0.
func (s *split) has(bin uint) int { return wordAt(s.set[bin/wordBits]) >> (bin % wordBits) & 1 }

// decode returns no split for a code that store cannot have written. Its input always has bins.
func (m *paramView) decode(code float32) split {
	var rest []float32
	if at := wordAt(-code); at > 0 && at <= len(m.sets) {
		code, rest = m.sets[at-1], m.sets[at:]
	}
	w := wordAt(code)
	s := split{input: w >> inputShift, rightEighths: w >> shareShift % shares}
	if s.input >= len(m.Inputs) {
		return split{input: m.binnedInputs[0]}
	}
	switch in := m.Inputs[s.input]; {
	case in.Ordered && in.Bins > 0 && w%missingBit > 0 && rest == nil:
		s.threshold, s.missingRight = w%missingBit, w&missingBit != 0
	case !in.Ordered && in.Bins > 0 && len(rest) >= setWords(in.Bins):
		s.set = rest[:setWords(in.Bins)]
	default:
		return split{input: m.binnedInputs[0]}
	}
	return s
}

// hasRoom reports whether store can take a split of an input.
func (m *paramView) hasRoom(in Input) bool {
	return in.Ordered || wordAt(m.state[setWordsIndex])+1+setWords(in.Bins) <= len(m.sets)
}

// store returns the code of a split, and appends its set to the model's.
func (m *paramView) store(s split) float32 {
	code := s.input<<inputShift | s.rightEighths<<shareShift | s.threshold
	if s.missingRight {
		code |= missingBit
	}
	if s.set == nil {
		return float32(code)
	}
	at := wordAt(m.state[setWordsIndex])
	m.sets[at] = float32(code)
	m.state[setWordsIndex] = float32(at + 1 + copy(m.sets[at+1:], s.set))
	return float32(-1 - at)
}
