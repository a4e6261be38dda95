package traincmd

import (
	"fmt"
	"io"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/workflow/central"
	"choir.example/internal/present/format"
	"choir.example/model"
)

// summary is the output of the command. Scripts rely on its JSON form.
type summary struct {
	Data       string          `json:"data"`
	Model      string          `json:"model"`
	Examples   int             `json:"examples"` // size of the training split
	Parameters int             `json:"parameters"`
	Optimiser  string          `json:"optimiser"`
	Rate       float64         `json:"rate"`
	Batch      int             `json:"batch"`
	Epochs     int             `json:"epochs"`
	Trees      int             `json:"trees,omitempty"`
	Steps      int             `json:"steps"`
	Loss       float64         `json:"loss"` // mean training loss over the last epoch
	Seconds    float64         `json:"seconds"`
	Seed       uint64          `json:"seed"`
	Schedule   model.Schedule  `json:"schedule"`
	Decay      float64         `json:"decay"`
	Clip       float64         `json:"clip"`
	Validation central.Metrics `json:"validation"`
	Test       central.Metrics `json:"test,omitempty"`
	File       string          `json:"file,omitempty"`
}

func (c *Command) summarise(cfg central.Config, r *central.Result) *summary {
	network := r.Model.Network
	s := &summary{Data: c.Data, Model: c.Model, Examples: cfg.Data.Train.Len(),
		Parameters: network.Size(), Steps: r.Steps, Loss: r.Loss, Seconds: r.Seconds, Seed: c.Seed,
		Validation: r.Validation, Test: r.Test, File: c.Out}
	if c.Model == model.TreesName {
		s.Rate, s.Trees = network.Spec().Layers[0].Rate, r.Steps
		return s
	}
	t := cfg.Training
	s.Optimiser, s.Rate, s.Batch, s.Epochs = t.Optimiser.Kind, t.Rate, t.Batch, t.Epochs
	s.Schedule, s.Decay, s.Clip = t.Schedule, t.Optimiser.Decay, t.Clip
	return s
}

// print writes the summary as JSON or as a table.
func (c *Command) print(out io.Writer, s *summary) error {
	if c.JSON() {
		return cli.PrintJSON(out, s)
	}
	work := fmt.Sprintf("%d parameters, %s", s.Parameters, format.Count(s.Epochs, "epoch"))
	if s.Trees > 0 {
		work = fmt.Sprintf("%d trees", s.Trees)
	}
	fmt.Fprintf(out, "%s on %s: %d examples, %s in %.1f s, seed %d, loss %s\n", s.Model,
		s.Data, s.Examples, work, s.Seconds, s.Seed, format.Metric(s.Loss))
	tab := cli.NewTable("METRIC", "VALIDATION", "TEST")
	for _, m := range s.Validation {
		test := ""
		if i := slices.IndexFunc(s.Test,
			func(o central.Metric) bool { return o.Name == m.Name }); i >= 0 {
			test = format.Metric(s.Test[i].Value)
		}
		tab.Add(m.Name, format.Metric(m.Value), test)
	}
	if err := tab.Print(out, "nothing was measured"); err != nil || s.File == "" {
		return err
	}
	_, err := fmt.Fprintf(out, "written to %s\n", s.File)
	return err
}
