package review

import "math"

// Many rows can prove a difference that no user notices. These are the least that count.
const (
	leastShare   = .01   // of the mean loss, which is half a percent of an RMSE
	leastEntropy = 1e-4  // in nat
	leastSquare  = 1e-12 // in squared deviations; float32 outputs tell no finer
)

// gross is the ratio of two mean losses that is far beyond a matter of taste: twice the RMSE.
const gross = 4

// Comparison compares two models on the same rows: the one in use before, and the one now.
type Comparison struct {
	least       float64 // the smallest difference of mean losses that counts
	before, now float64 // sums of the losses
	gain        Tally   // of before − now
	relative    Tally   // of (before − now) / (before + now)
}

// Add adds the losses of one row, unless one of them is NaN.
func (c *Comparison) Add(before, now float32) {
	a, b := float64(before), float64(now)
	if math.IsNaN(a + b) {
		return
	}
	c.before, c.now = c.before+a, c.now+b
	c.gain.Add(a - b)
	c.relative.Add((a - b) / max(a+b, math.SmallestNonzeroFloat32))
}

// Rows returns the number of rows that count.
func (c *Comparison) Rows() int64 { return c.gain.count }

// Losses returns the mean losses, which are 0 without rows.
func (c *Comparison) Losses() (before, now float64) {
	n := float64(max(c.Rows(), 1))
	return c.before / n, c.now / n
}

// ClearlyWorse reports whether the model now is worse by an amount that users notice, and by so
// many standard errors in a paired t-test. Few rows need more, as Student's distribution has it.
//
// Losses have a long tail, so on ten rows the largest one can hide that each is far worse. Where
// the mean loss has grown grossly, a test of the rows' relative differences counts, too.
func (c *Comparison) ClearlyWorse(errors float64) bool {
	before, now := c.Losses()
	if now-before < max(leastShare*before, c.least) {
		return false
	}
	return c.gain.below(errors) || now >= gross*before && c.relative.below(errors)
}

// Tally sums up a number of each row on one node. The zero value is empty.
type Tally struct {
	count        int64
	sum, squares float64
}

// Add adds a row's number, unless it is NaN.
func (t *Tally) Add(x float64) {
	if !math.IsNaN(x) {
		*t = t.plus(Tally{1, x, float64(x * x)}) // not fused, so that all machines round alike
	}
}

func (t Tally) plus(o Tally) Tally {
	return Tally{t.count + o.count, t.sum + o.sum, t.squares + o.squares}
}

// below reports whether the mean is as surely below 0 as a normal one at so many standard errors.
// It converts Student's t as in Wallace 1959, "Bounds on normal approximations to Student's and the
// chi-square distributions". Two rows tell nothing.
func (t Tally) below(errors float64) bool {
	if t.count < 3 || t.sum >= 0 {
		return false
	}
	n := float64(t.count)
	between := t.sum * t.sum / n
	within := max(t.squares-between, 0) // t² = (n − 1)·between/within
	return (8*n-7)/(8*n-5)*math.Sqrt((n-1)*math.Log1p(between/within)) > errors
}
