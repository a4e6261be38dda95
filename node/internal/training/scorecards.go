package training

import (
	"cmp"
	"math"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/baseline"
	"choir.example/internal/eval/review"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/predict/personal"
	"choir.example/model"
	"choir.example/node/internal/examples"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// These constants bound the sample of training rows on which a model's offset is measured.
const maxOffsetRows, maxOffsetValues = 4096, 1 << 19

// scorecards compares the reviewed models of an evaluation round with the node's own baselines.
type scorecards struct {
	personalises bool // by the job and the owner

	known  *scorecard.Known
	sample []schemas.Row
	sheets []scoreSheet // one for each model
	err    error
}

type scoreSheet struct {
	*scorecard.ValidationSheet
	offsetRemoved bool
}

// readTraining reads the run's training rows, unless it has already done so.
func (c *scorecards) readTraining(rows *examples.Reader, s *ParsedJob) error {
	if c.known != nil {
		return nil
	}
	c.known = scorecard.NewKnown(s.Schema)
	n, err := rows.Count(store.Train)
	if err != nil || n == 0 {
		return err
	}
	share, at := float64(min(maxOffsetRows, maxOffsetValues/s.Schema.Values()))/float64(n), 0.0
	c.sample, err = rows.Sample(store.Train, c.known.Add, func() bool {
		// A fixed stride could select a single series or weekday. The golden ratio has no period.
		_, at = math.Modf(at + math.Phi)
		return at < share && c.personalises
	})
	return err
}

// observe starts the sheet of the shared model m. It scores the outputs that `loss` computes for
// the evaluation, so the model does not run on those rows again. The offset follows settings alone:
// whether the node serves a personal model depends on its rows. The sheet stays empty unless the
// loss reads the job's own rows (`jobRows`).
func (c *scorecards) observe(
	rows *examples.Reader, s *ParsedJob, m *model.Model, loss *review.Loss, jobRows bool,
) error {
	if err := c.readTraining(rows, s); err != nil {
		return err
	}
	var scorer scorecard.Scorer
	scorer.Task, scorer.Stats, scorer.Outputs = loss.Form()
	sheet := scoreSheet{scorer.NewValidationSheet(c.known),
		c.personalises && personal.SupportsModel(m)}
	if !jobRows {
		c.sheets = append(c.sheets, sheet)
		return nil
	}
	var pending []float32
	scored := func(_ scorecard.Batch, _, out []float32) { pending = pending[copy(out, pending):] }
	if sheet.offsetRemoved {
		offset := scorer.NewOffset()
		offset.Add(c.sample, func(b scorecard.Batch, x, out []float32) { loss.Predict(b.Rows, x, out) })
		scored = offset.Remove(scored)
	}
	loss.Observe = func(some []schemas.Row, has [][]int32, outputs []float32) {
		batch, err := rows.ScoredBatch(some, has)
		pending, c.err = outputs, cmp.Or(c.err, err)
		sheet.Add(batch, scored)
	}
	c.sheets = append(c.sheets, sheet)
	unlisted, err := rows.Unlisted()
	sheet.AddMisses(unlisted)
	return err
}

// addCards appends the card of each reviewed model to an update's scalars.
func (w *Trainer) addCards(t *choirv1.Task, s *ParsedJob, c *scorecards, u *fedavg.Update) error {
	for _, sheet := range c.sheets {
		card := sheet.Card()
		if s.Masks().On {
			weight, err := w.publicWeight(t, s, u)
			if err != nil {
				return err
			}
			card = card.Masked(s.Schema.LabelColumn().Kind, weight, w.CardSecret)
		}
		u.Scalars = append(u.Scalars, baseline.CardScalars(s.Schema, card, sheet.offsetRemoved)...)
	}
	return nil
}
