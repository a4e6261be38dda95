package traincmd

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/workflow/central"
	"choir.example/internal/present/format"
)

// progress reports the progress of training that takes more than two seconds. It shows the number
// of steps or trees, and the validation metrics after each epoch.
type progress struct {
	w         io.Writer
	epochs    int
	start     time.Time
	validated time.Time // time of the last printed validation metrics; zero if none
	meter     *cli.Meter
}

func (p *progress) step(s central.Step) {
	if s.Index == 0 {
		p.finish()
		if s.Epoch > 0 {
			p.printValidation(s)
		}
		p.meter = cli.NewMeter(p.w, fmt.Sprintf("epoch %d of %d", s.Epoch+1, p.epochs))
	}
	p.meter.Count(int64(s.Index), int64(s.PerEpoch), "steps")
}

func (p *progress) tree(grown, maxTrees int) {
	if p.meter == nil {
		p.meter = cli.NewMeter(p.w, "boosting")
	}
	p.meter.Count(int64(grown), int64(maxTrees), "trees")
}

// finish removes the progress meter, if one is shown.
func (p *progress) finish() {
	if p.meter != nil {
		p.meter.Finish()
	}
}

// printValidation prints the validation metrics, at most once every two seconds. Non-finite model
// outputs are not an error here, because the training loop reports them.
func (p *progress) printValidation(s central.Step) {
	if time.Since(cmp.Or(p.validated, p.start)) < cli.ProgressDelay {
		return
	}
	texts := []string{"outputs are NaN or infinite"}
	if metrics, err := s.Validate(); err == nil {
		texts = nil
		for _, m := range metrics {
			texts = append(texts, m.Name+" "+format.Metric(m.Value))
		}
	}
	p.validated = time.Now()
	fmt.Fprintf(p.w, "epoch %d of %d, %.0f s: validation %s\n", s.Epoch, p.epochs,
		time.Since(p.start).Seconds(), strings.Join(texts, ", "))
}
