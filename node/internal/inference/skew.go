package inference

import (
	"errors"
	"fmt"
	"net/http"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/skew"
	"choir.example/internal/predict/scoring"
)

// checkSkew handles POST /v2/models/NAME/skew. It checks a sample of a scored file for
// training-serving skew. The sample is not retained, and counts in no metric.
func (s *Server) checkSkew(w http.ResponseWriter, r *http.Request, m *release) {
	var findings []skew.Finding
	err := s.readBody(w, r, func(body []byte) error {
		return s.exclusively(r.Context(), func() (err error) {
			findings, err = s.findSkew(m, body, s.authorizes(r))
			return err
		})
	})
	switch {
	case errors.Is(err, errModelChanged):
		ReplyError(w, http.StatusConflict, err)
	case err != nil:
		s.fail(w, r, err)
	default:
		Reply(w, http.StatusOK, map[string]any{"skewed": append([]skew.Finding{}, findings...)})
	}
}

func (s *Server) findSkew(m *release, body []byte, hasToken bool) ([]skew.Finding, error) {
	q, values, err := scoring.DecodeRequest(body)
	if err != nil {
		return nil, newRequestError(failedBody, fmt.Errorf("body: %w", err))
	}
	if q.Model != m.digest {
		return nil, errModelChanged
	}
	sample, err := skew.DecodeSample(values, m.model.Schema)
	if err != nil {
		return nil, newRequestError(failedBody, fmt.Errorf("body: %w", err))
	}
	// Repeated checks could reveal quantiles of the stored rows, so these rows need the token.
	var own func() []schemas.Row
	if s.deps.TrainingSample != nil && hasToken {
		own = func() []schemas.Row { return s.deps.TrainingSample(m.model) }
	}
	return skew.CheckFile(m.model, m.predictor.Predictor(), sample, q.Replaced, own), nil
}
