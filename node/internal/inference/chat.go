package inference

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
	"choir.example/internal/predict/predictor"
	"choir.example/node/internal/openai"
)

const chatPath = "/v1/chat/completions"

// isOpenAIPath reports whether a path belongs to OpenAI's API, whose errors have their own form.
func isOpenAIPath(path string) bool { return path == "/v1" || strings.HasPrefix(path, "/v1/") }

// chatModels handles GET /v1/models, which lists the models that generate texts.
func (s *Server) chatModels(w http.ResponseWriter, _ *http.Request) {
	models := s.models()
	openai.WriteModels(w, slices.DeleteFunc(slices.Sorted(maps.Keys(models)),
		func(name string) bool { return models[name].model.Schema.Problem() != schemas.Texts }))
}

// chatModel handles GET /v1/models/NAME.
func (s *Server) chatModel(w http.ResponseWriter, r *http.Request, m *release) {
	if m.model.Schema.Problem() != schemas.Texts {
		s.fail(w, r, newRequestError(failedModel, noRepliesError(m)))
		return
	}
	openai.WriteModel(w, m.model.Name)
}

func noRepliesError(m *release) error {
	return fmt.Errorf("model %s does not reply to texts; use /v2/models/%[1]s/infer", m.model.Name)
}

// chat handles POST /v1/chat/completions. A completion is a prediction for one row, whose first
// text input is the user's last message. Its id is the prediction's, so feedback can store a better
// reply with that message.
func (s *Server) chat(w http.ResponseWriter, r *http.Request) {
	start := time.Now()
	var q *openai.Request
	err := s.readBody(w, r, func(body []byte) (err error) {
		if err := checkParts(body, maxParts); err != nil {
			return newRequestError(failedBody, err)
		}
		q, err = openai.ParseRequest(body, defaultReplyTokens, maxReplyTokens)
		return newRequestError(failedBody, err)
	})
	var m *release
	if err == nil {
		m, err = s.find(q.Model, "")
	}
	if err == nil {
		err = m.checkAccess(s.accessOf(r))
	}
	if err != nil {
		s.fail(w, r, err)
		return
	}
	reply := &openai.Reply{Request: q, To: w, Created: s.deps.Now(),
		Release: fmt.Sprintf("release-%d", m.version)}
	switch err := s.complete(r, m, reply); {
	case err == nil:
		s.stats.recordLatency(m, time.Since(start))
		s.deps.Metrics.predicted(m.model.Name, 1, time.Since(start))
	case r.Context().Err() == nil: // a client that has left is no failure of the release
		s.stats.recordFailure(m)
		s.deps.Metrics.failures.WithLabelValues(reasonOf(err)).Inc()
		setErrorHeaders(w.Header(), err)
		reply.Fail(failureCodes[reasonOf(err)], reasonOf(err), err)
	}
}

func (s *Server) complete(r *http.Request, m *release, reply *openai.Reply) error {
	q := reply.Request
	x, p, err := s.chatRow(m, q)
	if err == nil && !q.HasSeed {
		q.Seed, err = s.randomSeed()
	}
	if err != nil {
		return err
	}
	reply.ID = hex.EncodeToString(p.id[:])
	result, err := s.generate(r.Context(), m, x, q.Options, reply.Add)
	if err != nil && !errors.Is(err, openai.ErrStopped) {
		return err
	}
	s.recent.add(p)
	reply.Finish(result)
	return nil
}

// chatRow returns the features of the row that holds a request's question, and the prediction to
// remember. The request's user becomes the row's owner, so that an erasure finds its feedback.
func (s *Server) chatRow(m *release, q *openai.Request) (x []float32, _ *prediction, err error) {
	schema := m.model.Schema
	input := slices.IndexFunc(schema.Columns,
		func(c schemas.Column) bool { return c.KeepsText() && c.Name != schema.Label })
	switch n := len(q.Question()); {
	case schema.Problem() != schemas.Texts || input < 0:
		return nil, nil, newRequestError(failedInputs, noRepliesError(m))
	case n > textvalue.MaxBytes:
		return nil, nil, newRequestError(failedInputs, fmt.Errorf(
			"the last message has %d bytes; expected at most %d", n, textvalue.MaxBytes))
	}
	tensor := func(name, value string) Tensor {
		return Tensor{Name: name, Datatype: "BYTES", Shape: []int{1}, Data: []any{value}}
	}
	all := inputs{tensors: []Tensor{tensor(schema.Columns[input].Name, q.Question())}}
	columns := cmp.Or(s.extendedSchemaOf(m), schema).Columns
	owner := slices.IndexFunc(columns, func(c schemas.Column) bool { return c.Owner })
	if owner >= 0 && q.User != "" {
		all.tensors = append(all.tensors, tensor(columns[owner].Name, q.User))
	}
	p, in := &prediction{model: m.outline, at: s.deps.Now()}, s.forRelease(m, all)
	warnings, space := new(predictor.Warnings), new(scratch)
	if x, p.rows, p.count, err = m.features(in, p.at, warnings, space); err != nil {
		return nil, nil, err
	}
	if err := s.readExtended(p, m, all, in, warnings, space); err != nil {
		return nil, nil, newRequestError(failedInputs, err)
	}
	_, err = io.ReadFull(s.deps.Rand, p.id[copy(p.id[:], m.idPrefix[:]):])
	return x, p, err
}
