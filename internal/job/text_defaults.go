package job

import (
	"cmp"
	"time"
)

// textDuration replaces defaultDuration for a text label. A trainer reports no progress, and a node
// without a GPU may need many times as long as the others.
const textDuration = 15 * time.Minute

// completeForTexts fills in the defaults for a text label, which suit a LoRA adapter that is
// trained with Adam. A pass over all rows could take hours on a processor, so a round is a fixed
// number of steps.
func (d *Description) completeForTexts() trainingLength {
	l := &d.Local
	if d.Strategy.Name != "fedsgd" { // fedsgd takes no local steps
		l.LearningRate, l.Batch = cmp.Or(l.LearningRate, .003), cmp.Or(l.Batch, 8)
		if l.Epochs == 0 {
			l.Steps = cmp.Or(l.Steps, 10)
		}
	}
	return trainingLength{rounds: FixedRounds, patience: 2}
}
