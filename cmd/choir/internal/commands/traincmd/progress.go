package traincmd

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/present/format"
	"choir.example/internal/workflow/central"
)

// progress shows a training that takes more than two seconds: its steps or trees, and the
// validation metrics after an epoch.
type progress struct {
	w         io.Writer
	epochs    int
	start     time.Time
	validated time.Time // when metrics were last printed; zero before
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

// finish removes the meter.
func (p *progress) finish() {
	if p.meter != nil {
		p.meter.Finish()
	}
}

// printValidation prints the validation metrics, at most every two seconds. Outputs that are not
// finite are no error here, because the training reports them.
func (p *progress) printValidation(s central.Step) {
	if time.Since(cmp.Or(p.validated, p.start)) < cli.ProgressDelay {
		return
	}
	texts := []string{"outputs that are not finite"}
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
