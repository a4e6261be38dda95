package basket

import "choir.example/internal/encoding/sparse"

// sketch holds sparse pair counts in a vector of fixed length. The sum of several sketches is the
// sketch of the summed counts, so it works under secure aggregation. It is an invertible Bloom
// lookup table (Goodrich and Mitzenmacher, 2011) over a prime field.
//
// A pair adds (count, count·a, count·b, count·checksum) to one cell in each third of the table. A
// cell with a single pair reveals it, and subtracting that pair uncovers others.
type sketch struct {
	vector         *sparse.Builder
	offset, length int // the part of the vector that holds the sketch
}

// pair counts the customers who bought both items. a is less than b.
type pair struct{ a, b, count int32 }

func (p pair) key() uint64 { return uint64(p.a)<<32 | uint64(p.b) }

func (p pair) valid(ids int) bool { return 0 < p.a && p.a < p.b && int(p.b) < ids }

const (
	prime        = 1<<23 - 15
	cellLen      = 4
	cellsPerPair = 3
)

// sketchLen returns the length of the sketch for a model. It is 0 if all items can be frequent.
func sketchLen(ids int) int { return sketchLenFor(ids - maxFrequent) }

func sketchLenFor(rareItems int) int {
	if rareItems <= 0 {
		return 0
	}
	return cellLen * cellsPerPair * min(256+32*rareItems, 1<<18)
}

// sketchIn returns the sketch at the end of a node's vector.
func sketchIn(vector *sparse.Builder, ids int) sketch {
	return sketch{vector, CountsLen(ids) - sketchLen(ids), sketchLen(ids)}
}

// capacity returns how many pairs all nodes together may add. Decoding works up to 0.81 pairs per
// cell. The margin is for nodes that missed the first round.
func (s sketch) capacity() int { return s.length / cellLen * 3 / 5 }

// hash returns the i-th hash of the pair's items.
func (p pair) hash(i int) uint64 { return mix(p.key() + uint64(i+1)*0x9e3779b97f4a7c15) }

// mix is the finaliser of SplitMix64.
func mix(h uint64) uint64 {
	h = (h ^ h>>30) * 0xbf58476d1ce4e5b9
	h = (h ^ h>>27) * 0x94d049bb133111eb
	return h ^ h>>31
}

func (p pair) checksum() int32 { return int32(p.hash(cellsPerPair) % prime) }

// cell returns the offset of a pair's i-th cell.
func (s sketch) cell(p pair, i int) int {
	third := s.length / cellLen / cellsPerPair
	return cellLen * (i*third + int(p.hash(i)%uint64(third)))
}

// addApart adds a pair only if its cells are empty, and reports whether it did.
func (s sketch) addApart(p pair) bool {
	for i := range cellsPerPair {
		if s.vector.At(s.offset+s.cell(p, i)) != 0 {
			return false
		}
	}
	s.add(p)
	return true
}

// add adds a pair, and returns the offsets of its cells.
func (s sketch) add(p pair) (cells [cellsPerPair]int) {
	for i := range cells {
		cells[i] = s.cell(p, i)
		for k, x := range [cellLen]int32{1, p.a, p.b, p.checksum()} {
			at := s.offset + cells[i] + k
			s.vector.Set(at, (s.vector.At(at)+multiply(p.count, x))%prime)
		}
	}
	return cells
}

// decodeSketch returns the pairs in a sum of sketches. If the sum is overloaded or malformed, it
// returns only some of them.
func decodeSketch(sum []int64, ids int) (pairs []pair) {
	s := make([]int32, len(sum))
	rest := sketch{sparse.Dense(s), 0, len(s)}
	for i, x := range sum {
		s[i] = int32(max(x, 0) % prime)
	}
	var pending []int
	for start := 0; start < len(s); start += cellLen {
		// The limit on the pairs stops a crafted sum from looping.
		for pending = append(pending[:0], start); len(pending) > 0 && len(pairs) < len(s)/cellLen; {
			cell := s[pending[len(pending)-1]:]
			pending = pending[:len(pending)-1]
			if cell[0] == 0 {
				continue
			}
			scale := reciprocal(cell[0])
			p := pair{multiply(cell[1], scale), multiply(cell[2], scale), cell[0]}
			if p.valid(ids) && multiply(cell[3], scale) == p.checksum() {
				changed := rest.add(pair{p.a, p.b, prime - p.count})
				pairs, pending = append(pairs, p), append(pending, changed[:]...)
			}
		}
	}
	return pairs
}

func multiply(a, b int32) int32 { return int32(uint64(a) * uint64(b) % prime) }

// reciprocal returns 1/x in the prime field, by Fermat's little theorem.
func reciprocal(x int32) int32 {
	result := int32(1)
	for exponent := prime - 2; exponent > 0; exponent, x = exponent>>1, multiply(x, x) {
		if exponent&1 == 1 {
			result = multiply(result, x)
		}
	}
	return result
}
