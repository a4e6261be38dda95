package attack

import "math/rand/v2"

// backdoor is an attack that trains the model to assign all examples with a trigger pattern to one
// class, and to behave normally otherwise. A fixed random half of each Byzantine node's examples
// get the trigger and the target label (Gu et al. 2017, "BadNets", §4.1; Bagdasaryan et al. 2020,
// "How To Backdoor Federated Learning", §4). The trigger is a square in the bottom right corner of
// an image, or the last values of any other example.
//
// The node multiplies its update by Scale so that the backdoor survives averaging (Bagdasaryan et
// al. 2020, model replacement). It knows only its own examples and update.
type backdoor struct {
	Honest
	Input []int // shape of an example
	Class int
	Scale float64 // multiplies the node's update; Settings.Build sets it to 1 by default
}

const (
	// triggerSide is the side length of the backdoor trigger in an image, in pixels. For other
	// data, it is the number of input values that the trigger overwrites.
	triggerSide = 3
	// triggerValue is the value that the backdoor trigger writes to the input. In an image, it is
	// white.
	triggerValue = 1
)

// Poison implements Attack.
func (a backdoor) Poison(x, y []float32, rng *rand.Rand) {
	if len(y) == 0 {
		return
	}
	size := len(x) / len(y)
	for _, i := range rng.Perm(len(y))[:(len(y)+1)/2] {
		a.Mark(x[i*size : (i+1)*size])
		y[i] = float32(a.Class)
	}
}

// Forge implements Attack.
func (a backdoor) Forge(r *Round) {
	if a.Scale == 1 {
		return
	}
	for i, own := range r.Own {
		r.Sent[i] = scaled(own, a.Scale)
	}
}

// Mark implements Triggered.
func (a backdoor) Mark(x []float32) {
	if len(a.Input) != 3 {
		fill(x[max(0, len(x)-triggerSide):])
		return
	}
	height, width, channels := a.Input[0], a.Input[1], a.Input[2]
	side := min(triggerSide, height, width)
	for row := height - side; row < height; row++ {
		fill(x[(row*width+width-side)*channels : (row+1)*width*channels])
	}
}

// Target implements Triggered.
func (a backdoor) Target() int { return a.Class }

func fill(x []float32) {
	for i := range x {
		x[i] = triggerValue
	}
}
