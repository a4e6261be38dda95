package predictcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/encoderloader"
	"choir.example/cmd/choir/internal/shopsfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/eval/skew"
	"choir.example/internal/platform/pause"
	"choir.example/internal/predict/predictor"
	"choir.example/internal/predict/scoring"
	"choir.example/internal/usererr"
	"choir.example/model"
)

// scorer makes the predictions for a data file, using the same model for every batch.
type scorer struct {
	scoring.Model
	source string // describes the model, for the summary line
	// unknownOwnerNote is the explanation that is printed if some rows were scored without their
	// customer's history.
	unknownOwnerNote string
	removeInputHint  string // says how to retrain the model without an input
	score            func(ctx context.Context, b batch) (scoring.Predictions, error)
	checkSkew        func(context.Context, skew.Sample, skew.Replaced) ([]skew.Finding, error)
	router           *shopRouter // nil if this scorer can score any row
}

// scoreBatch returns the predictions for a batch's valid rows, in their order.
func (s *scorer) scoreBatch(ctx context.Context, b batch) (scoring.Predictions, error) {
	if s.router != nil {
		return s.router.score(ctx, b)
	}
	return s.score(ctx, b)
}

// mayLog reports whether a node may have a prediction log. A router learns that about another
// shop's node only at the shop's first row.
func (s *scorer) mayLog() bool { return s.Logs || s.router != nil && len(s.Identifiers) > 0 }

func (c *Command) scoringOptions() scoring.Request {
	return scoring.Request{Items: c.Items, Reasons: c.Reasons, Exclude: c.Exclude,
		Candidates: c.Candidates, OnlyNew: c.OnlyNew, Target: c.Target,
		Only: c.Only, Not: c.Not, Titles: c.Titles, Baseline: c.Baseline, AsIs: c.AsIs}
}

// fileScorer returns a scorer that uses a model file.
func (c *Command) fileScorer() (*scorer, error) {
	var files encoderloader.Files
	m, err := loadRelease(c, func(file []byte) (*model.Model, error) {
		head, err := files.Detach(file)
		if err != nil {
			return nil, err
		}
		m, err := model.Decode(head)
		if err != nil {
			return nil, err
		}
		return m.Native()
	})
	if err != nil {
		return nil, err
	}
	if err := files.CheckComplete(m.Schema); err != nil {
		return nil, err
	}
	release, err := predictor.New(m)
	if err != nil {
		return nil, err
	}
	s := &scorer{Model: scoring.Describe(m),
		source:          fmt.Sprintf("model %s, %s, from %s", m.Name, m.Variant, c.Name),
		removeInputHint: "to remove it, move it from columns to ignore in the schema, and train again",
		unknownOwnerNote: "a model file contains no customer histories; add the histories as a column " +
			"of the data file, or predict on a node"}
	emptyHistory, q := schemas.NewHoldings(m.Schema, nil), c.scoringOptions()
	rowScorer := scoring.Scorer{Model: m, Release: release}
	if m.Problem() == schemas.Events {
		rowScorer.Ranker = release.WithoutNode()
	}
	// Discard the text encoders' progress output, because the progress of reading the file is
	// already shown.
	quiet := &cli.Terminal{Err: io.Discard}
	s.score = func(ctx context.Context, b batch) (scoring.Predictions, error) {
		rows := b.values
		cut, err := files.Put(ctx, quiet, m.Schema, rows)
		if err != nil {
			return scoring.Predictions{}, err
		}
		unknownOwners := 0
		for i := 0; emptyHistory != nil && i < len(rows); i++ {
			if _, isUnknown := emptyHistory.Complete(rows[i], 0); isUnknown {
				unknownOwners++
			}
		}
		a, err := rowScorer.Score(q, rows, nil)
		a.Strangers, a.Cut = unknownOwners, cut
		return a, err
	}
	s.checkSkew = func(_ context.Context, rows skew.Sample, r skew.Replaced) ([]skew.Finding, error) {
		return skew.CheckFile(m, release.Predictor(), rows, r, nil), nil
	}
	return s, nil
}

// nodeScorer returns a scorer that sends batches to a node. The model is chosen once, so that all
// rows are scored by the same model. If the node has no personal model at that time, the federated
// model scores the whole file.
func (c *Command) nodeScorer(ctx context.Context, t *cli.Terminal) (*scorer, error) {
	s := &scorer{unknownOwnerNote: "the node stores no usable rows for these customers",
		removeInputHint: livequality.RemoveInputHint("").String()}
	var path string
	err := c.withRetry(ctx, t, func(node *predictionClient) error {
		path = c.modelPath(ctx, node)
		return node.call(ctx, http.MethodGet, path+"/scores", nil, &s.Model)
	})
	if err != nil {
		return nil, err
	}
	if s.Schema == nil || s.Schema.Validate() != nil {
		return nil, errors.New("the node did not return a valid schema")
	}
	s.Logs = s.Logs && !c.NoLog
	q, kind := c.scoringOptions(), "federated"
	q.Model = s.Shared
	if s.Personal != "" && !c.Shared {
		q.Model, kind = s.Personal, "personal"
	}
	if c.Baseline {
		kind = "baseline"
	}
	s.source = fmt.Sprintf("model %s, release %d, %s, %s", s.Name, s.Version, s.Variant, kind)
	s.score = func(ctx context.Context, b batch) (scoring.Predictions, error) {
		if s.Logs {
			q.Identifiers, q.Last = b.ids, b.last
		}
		var reply []byte
		request := scoring.EncodeRequest(q, b.values)
		err := c.withRetry(ctx, t, func(node *predictionClient) (err error) {
			node.allowGeneration(s.Schema.Problem() == schemas.Texts)
			reply, err = node.send(ctx, http.MethodPost, path+"/scores", "application/octet-stream",
				request)
			return err
		})
		if err != nil {
			return scoring.Predictions{}, err
		}
		return scoring.DecodePredictions(reply, len(b.values))
	}
	s.checkSkew = func(
		ctx context.Context, rows skew.Sample, r skew.Replaced,
	) (found []skew.Finding, err error) {
		err = c.withRetry(ctx, t, func(node *predictionClient) (err error) {
			found, err = node.checkSkew(ctx, path, scoring.Request{Model: s.Shared, Replaced: r}, rows)
			return err
		})
		return found, err
	}
	return s, nil
}

// These timeouts apply if --wait is not given. They limit the wait for a node to start, and the
// wait for it to load its first release.
const (
	nodeStartTimeout    = 15 * time.Second
	firstReleaseTimeout = 2 * time.Minute
)

// withRetry retries a request while the node is unreachable or serves no model. It rereads the
// node's configuration each time, because a node that is starting may get a new port.
func (c *Command) withRetry(
	ctx context.Context, t *cli.Terminal, request func(*predictionClient) error,
) error {
	lastReason := ""
	for start := time.Now(); ; c.node = nil {
		var err error
		if c.node == nil {
			c.node, err = c.newClient()
		}
		if err == nil {
			err = request(c.node)
		}
		if err == nil || ctx.Err() != nil {
			return err
		}
		why, limit, err := c.retryReason(ctx, err)
		if limit = cmp.Or(c.Wait, limit); why == "" || time.Since(start) >= limit {
			return err
		}
		if why != lastReason && time.Since(start) >= releasePollInterval {
			fmt.Fprintf(t.Err, "choir: %s; waiting for up to %v\n", why, limit)
			lastReason = why
		}
		if pause.For(ctx, releasePollInterval) != nil {
			return err
		}
	}
}

// retryReason decides whether to retry after err. It returns the reason for waiting (empty if
// retrying is pointless), the maximum time to wait, and err with a hint added.
func (c *Command) retryReason(
	ctx context.Context, err error,
) (why string, _ time.Duration, _ error) {
	if errors.As(err, new(*unreachableError)) {
		return "the node is not responding", nodeStartTimeout, err
	}
	if c.node == nil && c.Config == "" && c.URL == "" && cli.Exists(shopsfile.Name) {
		return "choir up has not started this node yet", nodeStartTimeout, err
	}
	missing, ok := errors.AsType[*notFoundError](err)
	if !ok {
		return "", 0, err
	}
	served, unlisted := c.node.models(ctx)
	if unlisted != nil {
		return "", 0, err
	}
	switch {
	case len(served) == 0:
		return "the node serves no model yet", firstReleaseTimeout, usererr.WithHint(missing,
			"run choir job list to see whether training has finished, and choir node status to check "+
				"the node")
	}
	return "the node does not serve " + c.Name, releaseWait,
		usererr.WithHint(missing, usererr.Suggest(c.Name, served))
}
