package tiles

// Stream is Plan.Round for a delta whose trained values arrive in parts, so that they are never all
// in memory. The plan must have one vector.
type Stream struct {
	plan     *Plan
	rounding Rounding
	pending  Vector // the values that are not yet encoded
	chunks   [][]byte
	err      error
}

// NewStream returns a Stream for the difference from base.
func (p *Plan) NewStream(base []float32, r Rounding) *Stream {
	values := make([]float32, 0, min(p.Len(), Batch*Size))
	return &Stream{plan: p, rounding: r, pending: Vector{Values: values, Base: base}}
}

// Write adds the next trained values. It does not keep the slice.
func (s *Stream) Write(values []float32) {
	for len(values) > 0 && s.err == nil {
		v := &s.pending
		n := min(len(values), cap(v.Values)-len(v.Values))
		v.Values = append(v.Values, values[:n]...)
		values = values[n:]
		if len(v.Values) == cap(v.Values) {
			s.flush()
		}
	}
}

// flush encodes all tiles whose values are complete.
func (s *Stream) flush() {
	v := &s.pending
	rest := s.plan.tiles[len(s.chunks):]
	count := 0
	for count < len(rest) && rest[count].To <= v.offset+len(v.Values) {
		count++
	}
	if count == 0 {
		s.err = errOtherTiles
		return
	}
	var chunks [][]byte
	chunks, s.err = roundTiles(rest[:count], len(s.chunks), *v, s.rounding)
	s.chunks = append(s.chunks, chunks...)
	end := rest[count-1].To
	v.Values = append(v.Values[:0], v.Values[end-v.offset:]...)
	v.offset = end
}

// Close returns the result of Plan.Round for all written values.
func (s *Stream) Close() ([][]byte, error) {
	for s.err == nil && len(s.chunks) < len(s.plan.tiles) {
		s.flush()
	}
	return s.chunks, s.err
}
