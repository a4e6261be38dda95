package job

import (
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/family"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/mechanism"
	"choir.example/model"
)

// completeBaskets chooses the basket recommender where it is the default, and fills in its
// settings.
func (d *Description) completeBaskets(b Basis) {
	switch {
	case b.Schema.Problem() == schemas.Events && (d.Recommend == "" || d.Recommend == model.RecommendBaskets):
		d.Recommend = model.RecommendEvents
	case d.defaultsToBaskets(b):
		d.Recommend = model.RecommendBaskets
	}
	if !readsLog(d.Recommend) {
		return
	}
	d.Repeats = d.Repeats || !b.hasKey("repeats")
	if d.Personalise == nil && d.Publish != jobspec.PublishNone && !d.Privacy.Protects() {
		d.Personalise = new(true)
	}
	if d.Rounds == 1 { // the first round only finds the items whose pairs the second one counts
		d.Rounds = d.FamilyPart().Rounds
	}
}

// readsLog reports whether a recommender trains on a node's log instead of examples.
func readsLog(recommend string) bool {
	return recommend == model.RecommendBaskets || recommend == model.RecommendEvents
}

// defaultsToBaskets reports whether the schema or the starting release calls for the basket
// recommender, and the job has no setting that needs a sequence model.
func (d *Description) defaultsToBaskets(b Basis) bool {
	sequence := b.Sequences || d.needsSequenceModel()
	if b.Start != nil {
		return !sequence && family.Part(b.Start.Family(b.Start.Architecture)).UsesLog
	}
	return !sequence && d.Start == "" && b.Schema.Problem().UsesLog()
}

// needsSequenceModel reports whether the job has a setting that the basket recommender rejects.
func (d *Description) needsSequenceModel() bool {
	named := d.Recommend != "" && d.Recommend != model.RecommendCounts || d.Recency != 0
	gradients := !d.HasDefaultSettings() || d.Privacy.Protects() || d.Privacy.Clip != 0 ||
		d.Robust.Rule != "" || d.Compression.Bits != 0 || d.StopEarly.Patience > 0 ||
		d.Release == ReleaseBest
	variants := d.Prune > 0 || !isUnspecified(d.Student) && d.Student.Name != jobspec.NoStudent
	masked := d.ForDevices() && mechanism.MasksOf(d.Privacy).On
	return named || gradients || variants || masked || d.Validation != "" || d.Public != ""
}
