package job

import (
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/model"
)

func TestDefaultsOfATextLabel(t *testing.T) {
	s := &schemas.Schema{Name: "s", Unit: "row", Label: "reply", Columns: []schemas.Column{
		{Name: "question", Kind: schemas.Text, Keep: true},
		{Name: "reply", Kind: schemas.Text, Keep: true}}}
	s.Complete()
	d := Defaults()
	d.Name, d.Model = "replies", "replies"
	d.Architecture.Name, d.Local.Batch = model.ExternalName, 2
	d = d.Complete(Basis{Schema: s})
	if want := (fedavg.LocalSettings{Steps: 10, Batch: 2, LearningRate: .003}); d.Local != want {
		t.Errorf("local is %+v, want %+v", d.Local, want)
	}
	// With the usual 30 seconds, a plain job would drop a slower node from every round.
	for set, want := range map[*time.Duration]uint64{nil: 900_000, new(time.Minute): 60_000} {
		d.Duration = set
		if spec, err := d.Spec(s); err != nil || spec.DurationMs != want {
			t.Errorf("the duration is %d ms, want %d; %v", spec.GetDurationMs(), want, err)
		}
	}
}
