package fedavg

import (
	"math"
	"math/rand/v2"

	"choir.example/internal/kernel"
	"choir.example/model"
)

// A stateMirror is a strategy whose server tracks the mean of the nodes' states, as in SCAFFOLD.
// Each node adds one vector of its update to its own state, and the server adds the same vectors to
// the mean. A node must add the quantised vector rather than the exact one. Otherwise the server's
// state would drift away from the nodes' states.
type stateMirror interface {
	// mirroredVector returns the index of the update vector that a node adds to its own state
	// (Local.Memory[0]). The node multiplies that vector by the returned factor before adding it.
	mirroredVector() (vector int, factor float64)
}

func (scaffold) mirroredVector() (int, float64) { return 1, 1 }
func (f fedDyn) mirroredVector() (int, float64) { return 0, -f.Alpha }

// prepareVector prepares the update's i-th vector for the adaptive codec. If updates are clipped,
// it scales the vector down to the clip norm, less a margin for rounding error. It then records in
// the update which quantisation step size this node prefers for the vector in the next round.
func (c *Client) prepareVector(v []float32, i int) {
	a, norm := c.round, normWithin(v, c.changed)
	if a.Clip > 0 {
		grid := a.GridOf(i)
		room := float64(grid.ClipSquared(a.Clip)) - float64(len(v))/4
		if maxN := grid.Step() * math.Sqrt(max(room, 0)); norm > maxN {
			for _, r := range c.changed {
				kernel.Scale(v[r.From:r.To], float32(maxN/norm))
			}
			norm = maxN
		}
	}
	a.vote(ballotOf(c.scalars, i, a.ballots()), i, norm)
}

func normWithin(v []float32, parts []model.Range) float64 {
	var squared float64
	for _, r := range parts {
		for _, x := range v[r.From:r.To] {
			squared += float64(float64(x) * float64(x))
		}
	}
	return math.Sqrt(squared)
}

// mirrorRounding corrects the node's strategy state for quantisation error, so that the state
// matches the values that the server receives. It does nothing unless the strategy adds the
// update's i-th vector to the node's state (see stateMirror).
//
// Each call handles one range of that vector. It receives the index of the range's first parameter,
// the exact values and the quantised values.
func (c *Client) mirrorRounding(i, at int, part []float32, q []int32) {
	m, ok := c.a.Strategy.(stateMirror)
	if !ok {
		return
	}
	vector, factor := m.mirroredVector()
	if vector != i {
		return
	}
	step, memory := c.round.GridOf(i).Step(), c.local.Memory[0][at:]
	for k, x := range part {
		memory[k] += float32(factor * (float64(float64(q[k])*step) - float64(x)))
	}
}

// trimToNorm shrinks a vector whose squared norm slightly exceeds clipSquared because of rounding.
// Starting at a random index, it moves one integer after another towards zero by 1, until the norm
// is within the limit. codec.Clip is unsuitable because it shrinks every integer, which would turn
// an update of ±1 values into zeros.
func trimToNorm(q []int32, clipSquared int64, random *rand.PCG) {
	excess := -float64(clipSquared)
	for _, v := range q {
		excess += float64(int64(v) * int64(v))
	}
	from := int(random.Uint64() % uint64(len(q)))
	for k := 0; k < len(q) && excess > 0; k++ {
		switch v := &q[(from+k)%len(q)]; {
		case *v > 0:
			excess -= float64(2**v - 1)
			*v--
		case *v < 0:
			excess += float64(2**v + 1)
			*v++
		}
	}
}
