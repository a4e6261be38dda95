package secagg

// Messages holds the messages that the members of one group sent in one step, indexed by member. A
// missing message is empty.
type Messages [][]byte

// Senders returns the members that have sent a message.
func (m Messages) Senders() Set {
	var s Set
	for i, msg := range m {
		if len(msg) > 0 {
			s = s.With(i)
		}
	}
	return s
}

// EncodeMessages encodes one protocol step's messages from all groups, for the coordinators to
// store. Use it for the encrypted shares or the confirmations. The replies from Prepared.Unmask
// must never be stored, because anyone who reads them can unmask the group's sum.
func EncodeMessages(groups []Messages) []byte {
	size := 5
	for _, g := range groups {
		size++
		for _, msg := range g {
			size += 4 + len(msg)
		}
	}
	b := le.AppendUint32(append(make([]byte, 0, size), version), uint32(len(groups)))
	for _, g := range groups {
		g = g[:min(len(g), MaxGroup)]
		b = append(b, byte(len(g)))
		for _, msg := range g {
			b = append(le.AppendUint32(b, uint32(len(msg))), msg...)
		}
	}
	return b
}

// DecodeMessages decodes the result of EncodeMessages. The messages share memory with b.
func DecodeMessages(b []byte) ([]Messages, error) {
	r := reader{rest: b}
	r.require(r.byte() == version)
	groups := make([]Messages, r.count(4, 1))
	for i := range groups {
		n := r.count(1, 4)
		r.require(n <= MaxGroup)
		if n > 0 {
			groups[i] = make(Messages, n)
		}
		for j := range n {
			if size := r.count(4, 1); size > 0 {
				groups[i][j] = r.take(size)
			}
		}
	}
	if err := r.end("messages"); err != nil {
		return nil, err
	}
	return groups, nil
}
