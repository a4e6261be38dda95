package rounds

import (
	"slices"
	"testing"

	"choir.example/coordinator/state"
	"choir.example/model"
)

func TestKeptModelIsUsedOnceAndOnlyForItsID(t *testing.T) {
	withOpenRound(t, func(t *testing.T, l *testLeader, r *state.Round) {
		p, err := l.ParsedJob(l.Replica.State().Jobs[testJob])
		l.must(err)
		kept := &model.Model{}
		take := func() *model.Model {
			m, err := l.takeModel(t.Context(), p, r.Model)
			l.must(err)
			return m
		}
		l.lastModels.Store(testJob, storedModel{r.Model, kept})
		if take() != kept {
			t.Error("the kept model is not used")
		}
		if !slices.Equal(take().Params, l.params(r.Model)) {
			t.Error("a repeated attempt does not load the file")
		}
		l.lastModels.Store(testJob, storedModel{state.Digest{1}, kept})
		if !slices.Equal(take().Params, l.params(r.Model)) {
			t.Error("a round that starts from another model does not load the file")
		}
	})
}
