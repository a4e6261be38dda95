package inference

import (
	"fmt"
	"net/http"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/skew"
	"choir.example/internal/predict/scoring"
)

// checkSkew handles POST /v2/models/NAME/skew. It checks a sample of a scored file for
// training-serving skew. The sample is not retained, and counts in no metric.
func (s *Server) checkSkew(w http.ResponseWriter, r *http.Request, m *release) {
	s.scoring.Lock()
	defer s.scoring.Unlock()
	var q scoring.Request
	var sample skew.Sample
	err := s.readBody(w, r, func(body []byte) (err error) {
		if q, body, err = scoring.DecodeRequest(body); err == nil && q.Model == m.digest {
			sample, err = skew.DecodeSample(body, m.model.Schema)
		}
		if err != nil {
			return newRequestError(failedBody, fmt.Errorf("body: %w", err))
		}
		return nil
	})
	switch {
	case err != nil:
		s.fail(w, r, err)
		return
	case q.Model != m.digest:
		ReplyError(w, http.StatusConflict, errModelChanged)
		return
	}
	// Repeated checks could reveal quantiles of the stored rows, so these rows need the token.
	var own func() []schemas.Row
	if s.deps.TrainingSample != nil && s.authorizes(r) {
		own = func() []schemas.Row { return s.deps.TrainingSample(m.model) }
	}
	findings := skew.Check(m.model, m.predictor.Predictor(), sample, own)
	Reply(w, http.StatusOK, map[string]any{"skewed": append([]skew.Finding{}, findings...)})
}
