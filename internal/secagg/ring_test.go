package secagg

import (
	"math/big"
	"math/rand/v2"
	"slices"
	"testing"
)

// edgy returns random numbers for a section. Half are at the ends of its range, where carries
// propagate furthest.
func edgy(random *rand.Rand, s Section) []int64 {
	numbers := make([]int64, s.Length)
	top := uint64(1) << (s.Bits - 1)
	for i := range numbers {
		edges := []uint64{0, 1, top - 1, top, ^uint64(0)}
		numbers[i] = s.signExtend(random.Uint64())
		if random.IntN(2) == 0 {
			numbers[i] = s.signExtend(edges[random.IntN(len(edges))])
		}
	}
	return numbers
}

func TestPackedNumbersAddLikeSingleOnesAtEveryWidth(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for width := 1; width <= 64; width++ {
		s := Section{chunkLength + 1 + random.IntN(200), width, width%3 != 0, false, false}
		a, b := edgy(random, s), edgy(random, s)
		sum := func(member int, numbers []int64) *Sum {
			out := &Sum{members: setOf(member), layout: Layout{AES, []Section{s}}}
			out.data = make([]byte, s.size())
			s.pack(out.data, numbers)
			return must(DecodeSum(out.Encode(nil)))
		}
		total, got := sum(0, a), make([]int64, s.Length)
		ok(t, total.Add(sum(1, b)))
		s.unpack(got[7:], must(DecodeSum(total.Encode(nil))).data, 7)
		for i := 7; i < s.Length; i++ {
			if want := s.signExtend(uint64(a[i] + b[i])); got[i] != want {
				t.Fatalf("%+v: %d + %d = %d, want %d", s, a[i], b[i], got[i], want)
			}
		}
		ok(t, total.Sub(sum(0, a)))
		if !slices.Equal(total.Encode(nil), sum(1, b).Encode(nil)) {
			t.Fatalf("%+v: a + b − a is not b", s)
		}
	}
}

func TestTheCheckWordIsThatOfBigIntegers(t *testing.T) {
	random, p := rand.New(rand.NewPCG(3, 4)), big.NewInt(prime)
	for _, signed := range []bool{true, false} {
		numbers := append(edgy(random, Section{500, 64, signed, false, false}), prime, -prime, prime+1)
		v := &View{}
		c, stream := v.newChecker(), make([]byte, 8*len(numbers))
		v.newChecker().coefficients.XORKeyStream(stream, stream)
		want := new(big.Int)
		for i, x := range numbers {
			n := new(big.Int).SetUint64(uint64(x))
			if signed {
				n.SetInt64(x)
			}
			want.Add(want, n.Mul(n, new(big.Int).SetUint64(le.Uint64(stream[8*i:])>>4+1)))
		}
		c.add(numbers, signed)
		if c.word != want.Mod(want, p).Uint64() {
			t.Errorf("signed %v: %d, want %d", signed, c.word, want)
		}
	}
	edges := []uint64{0, 1, prime - 1, prime, prime + 1, 2 * prime, 1 << 63, ^uint64(0)}
	for _, hi := range edges {
		for _, lo := range edges {
			want := new(big.Int).Lsh(new(big.Int).SetUint64(hi), 64)
			want.Mod(want.Add(want, new(big.Int).SetUint64(lo)), p)
			if got := reduce(hi, lo); got != want.Uint64() {
				t.Errorf("reduce(%d, %d) = %d, want %d", hi, lo, got, want)
			}
		}
	}
}
