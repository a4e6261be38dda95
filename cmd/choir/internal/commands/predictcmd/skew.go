package predictcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/skew"
	"choir.example/internal/predict/scoring"
)

// warnOfSkew names the important inputs that differ from the training rows throughout the file. The
// predictions are already written, so a check that fails is only a warning.
func (o *predictionWriter) warnOfSkew(ctx context.Context, t *cli.Terminal, name string) {
	findings, err := o.scorer.checkSkew(ctx, o.sampler.Sample())
	if err != nil {
		fmt.Fprintf(t.Err, "warning: cannot compare %s with the training rows: %v\n", name, err)
	}
	for _, f := range findings {
		fmt.Fprintf(t.Err, "warning: %s throughout %s, unlike in the training rows, and the model "+
			"relies on it\n", f, name)
	}
	if len(findings) > 0 {
		fmt.Fprintf(t.Err, "hint: if a column is known only after the outcome, these predictions are "+
			"unreliable; %s. Otherwise check the export, unless it is meant to cover only such rows\n",
			o.scorer.removeInputHint)
	}
}

// checkSkew asks the node to check a sample for the model at the given URL path, whose release must
// have the given digest.
func (s *predictionClient) checkSkew(
	ctx context.Context, path, digest string, sample skew.Sample,
) ([]skew.Finding, error) {
	request := scoring.EncodeRequest(scoring.Request{Model: digest}, []schemas.Row{sample.Values})
	body, err := s.send(ctx, http.MethodPost, path+"/skew", "application/octet-stream", request)
	var reply struct{ Skewed []skew.Finding }
	if err == nil {
		err = json.Unmarshal(body, &reply)
	}
	return reply.Skewed, err
}
