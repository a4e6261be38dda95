package trees

// split decides which rows of a tree node go to its right child. The zero value sends all rows
// left.
//
// A split is encoded in one model parameter, called its code. For an ordered input, the code
// consists of these fields, highest bits first: `input` (12 bits), `rightEighths` (3),
// `missingRight` (1) and `threshold` (8).
//
// A split on a categorical input is stored in the section of the parameters that holds the category
// sets. Its code is -1-n, where n is its index in that section. The entry there starts with the bit
// fields above, without a threshold, and continues with one bit per bin.
type split struct {
	input int
	// rightEighths is the fraction of the training rows that went to the right child, in eighths,
	// rounded down. It is used for a row whose input is not a valid bin. The prediction for such a
	// row is a weighted average of both children, and this fraction is the right child's weight.
	rightEighths int
	threshold    int // the last bin that goes left
	missingRight bool
	set          []float32 // bit set of the bins that go right, lowest bit first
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

// has returns 1 if bin is in the split's set, and 0 otherwise.
func (s *split) has(bin uint) int { return wordAt(s.set[bin/wordBits]) >> (bin % wordBits) & 1 }

// rightBins returns the bit set of the 64 bins, starting at `from`, that go right.
func (s *split) rightBins(from int) (bins uint64) {
	if s.threshold > 0 {
		bins = ^uint64(0) << max(s.threshold+1-from, 0)
	}
	if s.missingRight && from == 0 {
		bins |= 1
	}
	for k := from / wordBits; k < len(s.set) && k*wordBits < from+64; k++ {
		at := k*wordBits - from
		bins |= uint64(wordAt(s.set[k])) << max(at, 0) >> max(-at, 0)
	}
	return bins
}

// decode returns the split that `code` represents. For an invalid code, it returns a split that
// sends all rows left. In either case, the split refers to a model input that has bins.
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

// hasRoom reports whether the parameters have enough free space to store a split on the input.
func (m *paramView) hasRoom(in Input) bool {
	return in.Ordered || wordAt(m.state[setWordsIndex])+1+setWords(in.Bins) <= len(m.sets)
}

// store returns a split encoded as one parameter value. For a categorical split, it also appends
// the split's set of categories to the model's parameters.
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
