package inference

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/jsonvalue"
	"choir.example/internal/memo"
	"choir.example/internal/predict/predictor"
)

// inferRequest is a prediction request over HTTP or gRPC.
type inferRequest struct {
	ID string `json:"id,omitempty"`
	// ModelName and ModelVersion are optional, because the URL path already identifies the model.
	// Some clients send them anyway.
	ModelName    string            `json:"model_name,omitempty"`
	ModelVersion string            `json:"model_version,omitempty"`
	Inputs       []Tensor          `json:"inputs"`
	Outputs      []requestedOutput `json:"outputs,omitempty"` // empty means all outputs
	// Parameters is a JSON object with these optional fields:
	//
	//   - binary_data_output: whether to send the outputs as binary data
	//   - k: the number of items to recommend
	//   - exclude, candidates, only_new: which items may be recommended
	//   - only, not, titles: filters on the catalogue's attributes, and the output of its titles
	//   - baseline: whether to return the baseline's list
	//   - target, rerank: what an event recommender predicts, and the search results that it orders
	//   - log: false keeps the request out of the prediction log
	//   - as_is: whether to forecast a series without earlier rows
	//   - answer: "shared" selects the federated model instead of the personal model
	Parameters any `json:"parameters,omitempty"`

	// packed holds the decoded values of the inputs that were sent as binary data instead of JSON.
	// It is nil if the request has no binary data.
	packed []schemas.Values
}

// requestedOutput is an output that is listed in a request.
type requestedOutput struct {
	Name string `json:"name"`
	// Parameters is a JSON object. If its field binary_data is true, this output is sent as binary
	// data instead of JSON.
	Parameters any `json:"parameters,omitempty"`
}

// inferReply is the reply to a prediction request.
type inferReply struct {
	release    *release
	id         string // copied from the request; may be empty
	prediction [16]byte
	warnings   string // warnings about the request, for the client; may be empty
	personal   bool   // whether the personal model was used
	baseline   bool   // whether the baseline replaced the model
	// personalTime is the time spent applying the personal model. It is subtracted from the latency
	// that the node reports to the coordinators.
	personalTime time.Duration
	rows         int
	outputs      []output
	// done frees the memory that was reserved for the request. Call it after encoding the reply.
	done func()
}

// parameters passes the name and value of every parameter of the reply to the callback.
func (a *inferReply) parameters(each func(name, value string)) {
	each(answerParameter, a.source())
	each("digest", a.release.digest)
	each("prediction_id", hex.EncodeToString(a.prediction[:]))
	each("variant", a.release.model.Variant)
	if a.hasOtherReasons() {
		each("reasons", sharedAnswer)
	}
	if a.warnings != "" {
		each("warnings", a.warnings)
	}
}

// append appends the reply to b as JSON, followed by binary data if requested. It also returns the
// length of the JSON part. The reply has a fixed structure, so writing it by hand is faster than
// using encoding/json.
func (a *inferReply) append(b []byte) (body []byte, text int) {
	m := a.release
	b = append(b, `{"model_name":`...)
	b = jsonvalue.AppendString(b, m.model.Name)
	b = append(b, `,"model_version":"`...)
	b = strconv.AppendUint(b, m.version, 10)
	b = append(b, '"')
	if a.id != "" {
		b = append(b, `,"id":`...)
		b = jsonvalue.AppendString(b, a.id)
	}
	b = append(b, `,"parameters":{"digest":"`...)
	b = append(b, m.digest...)
	b = append(b, `","prediction_id":"`...)
	b = hex.AppendEncode(b, a.prediction[:])
	b = append(b, `","variant":`...)
	b = jsonvalue.AppendString(b, m.model.Variant)
	b = append(b, `,"answer":`...)
	b = jsonvalue.AppendString(b, a.source())
	if a.hasOtherReasons() {
		b = append(b, `,"reasons":"shared"`...)
	}
	if a.warnings != "" {
		b = append(b, `,"warnings":`...)
		b = jsonvalue.AppendString(b, a.warnings)
	}
	b = append(b, `},"outputs":[`...)
	for i := range a.outputs {
		if i > 0 {
			b = append(b, ',')
		}
		b = a.outputs[i].appendJSON(b, a.rows)
	}
	b = append(b, "]}"...)
	text = len(b)
	for i := range a.outputs {
		if a.outputs[i].packed {
			b = a.outputs[i].pack(b)
		}
	}
	return b, text
}

func (s *Server) infer(w http.ResponseWriter, r *http.Request, m *release) {
	caller := s.accessOf(r)
	if err := m.checkAccess(caller); err != nil {
		s.fail(w, r, err)
		return
	}
	s.inFlight.Add(1)
	defer s.inFlight.Add(-1)
	start := time.Now()
	var answer *inferReply
	err := s.readBody(w, r, func(body []byte) error {
		text, tensors, err := splitBody(body, r.Header.Get(binaryHeader))
		if err != nil {
			return newRequestError(failedBody, err)
		}
		return decodeInfer(text, tensors, func(req *inferRequest) (err error) {
			answer, err = s.predict(r.Context(), m, req, caller)
			return err
		})
	})
	if err != nil && r.Context().Err() != nil { // a client that has left is no failure of the release
		ReplyError(w, http.StatusRequestTimeout, err)
		return
	}
	if err != nil {
		s.stats.recordFailure(m)
		s.fail(w, r, err)
		return
	}
	body, text := answer.append(make([]byte, 0, 512))
	answer.done()
	if slices.ContainsFunc(answer.outputs, func(o output) bool { return o.packed }) {
		respondBinary(w, body, text)
	} else {
		respond(w, http.StatusOK, body)
	}
	took := time.Since(start)
	s.recordLatency(answer, took)
	s.deps.Metrics.predicted(m.model.Name, answer.rows, took)
}

// recordLatency adds the time that the federated model took to its release's statistics.
func (s *Server) recordLatency(answer *inferReply, took time.Duration) {
	if !answer.baseline {
		s.stats.recordLatency(answer.release, took-answer.personalTime)
	}
}

// predict computes a prediction for each row of a request, and caches the inputs for later
// feedback. It keeps no references to the slices in req, so the caller may reuse them. The caller
// must call the reply's done function to free the reserved memory.
func (s *Server) predict(
	ctx context.Context, m *release, req *inferRequest, caller access,
) (_ *inferReply, err error) {
	if req.ModelName != "" && req.ModelName != m.model.Name {
		return nil, newRequestError(failedModel,
			fmt.Errorf("model_name is %.100q, but the request is for model %q", req.ModelName, m.model.Name))
	}
	if err := m.checkVersion(req.ModelVersion); err != nil {
		return nil, err
	}
	if err := checkTensors(len(req.Inputs), len(req.Outputs)); err != nil {
		return nil, newRequestError(failedInputs, err)
	}
	answer, p := &inferReply{release: m, id: req.ID}, prediction{model: m.outline, at: s.deps.Now()}
	options, err := req.catalogueOptions()
	if err != nil {
		return nil, newRequestError(failedOutputs, err)
	}
	answer.baseline = options.baseline
	chosen, err := req.selectOutputs(m.outputSpecs, options.titles)
	if err != nil {
		return nil, newRequestError(failedOutputs, err)
	}
	var warnings predictor.Warnings
	space := scratchPool.Get().(*scratch)
	defer space.free()
	all := s.withTableFormat(m, inputs{tensors: req.Inputs, packed: req.packed})
	in := s.forRelease(m, all)
	if in.asIs, err = req.flag(asIsParameter); err != nil {
		return nil, newRequestError(failedInputs, err)
	}
	if answer.done, err = s.reserve(m, in); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			answer.done()
		}
	}()
	if err := ctx.Err(); err != nil { // the client may have left during the wait for memory
		return nil, err
	}
	x, rows, n, err := m.features(in, p.at, &warnings, space)
	if err != nil {
		return nil, err
	}
	p.rows, p.count = rows, n
	p.zoneless = rows != nil && hasZonelessTime(m.model.Schema, in, space)
	// Parse the inputs again to get the columns that the node's table has but the model lacks, such
	// as the key column. These columns are needed only for later feedback, not for the prediction,
	// so an error is reported as a warning.
	if err := s.readExtended(&p, m, all, in, &warnings, space); err != nil {
		warnings.AddNote(err.Error() + "; feedback for this prediction will have no key and no " +
			"customer id")
	}
	if _, err := io.ReadFull(s.deps.Rand, p.id[copy(p.id[:], m.idPrefix[:]):]); err != nil {
		return nil, err
	}
	answer.prediction, answer.rows = p.id, n
	q, err := req.question()
	if err != nil {
		return nil, newRequestError(failedOutputs, err)
	}
	q.Features, q.Owned = x, space.ownedItems
	if m.model.External != nil {
		q.Generate = s.generator(ctx, m)
	}
	var mix *servedMix
	if rows != nil {
		start := time.Now()
		if mix, err = m.mix(); err != nil {
			return nil, err
		}
		answer.personalTime = time.Since(start)
	} else if m.borrowsWindow() {
		if chosen, err = withoutWindow(chosen, req); err != nil {
			return nil, newRequestError(failedOutputs, err)
		}
	}
	q.Adjust, err = s.personalAdjuster(answer, req, space.read, mix, caller, &warnings)
	if err != nil {
		return nil, newRequestError(failedOutputs, err)
	}
	q.Ranker = m.ranker(ctx, rows, space.lists, !answer.personal, options)
	q.Baseline = options.baseline
	if q.Unavailable, err = options.prepare(m, q.Ranker != nil); err != nil {
		return nil, err
	}
	var logged *recording
	if parameter(req.Parameters, logParameter) != false {
		logged = s.startRecording(m, &p, nil)
	}
	if logged != nil {
		personal := q.Adjust
		q.Adjust = func(outputs []float32) { logged.adjust(outputs, personal) }
	}
	if answer.outputs, err = m.outputs(q, chosen, mix, &warnings, space); err != nil {
		return nil, err
	}
	if logged != nil {
		s.deps.Recorder.Add(&logged.Served)
	}
	m.warnOfLabel(in, &warnings)
	req.warnUnknownParameters(&warnings)
	answer.warnings = warnings.String()
	m.historyFeatures.clear(rows)
	if !sumsOrders(m.model.Schema) {
		s.recent.add(&p)
	}
	if rows != nil {
		m.unseen.add(p.at, n, &warnings)
	}
	return answer, nil
}

// checkVersion returns an error if version is not the release's version. An empty string matches
// any version.
func (m *release) checkVersion(version string) error {
	if version == "" || version == strconv.FormatUint(m.version, 10) {
		return nil
	}
	return newRequestError(failedModel,
		fmt.Errorf("model %q has no version %.40q on this node; the served version is %d",
			m.model.Name, version, m.version))
}

// inputs holds a request's input tensors and their binary data.
type inputs struct {
	tensors []Tensor
	// packed holds each tensor's decoded binary data. It is nil if the request has no binary data.
	packed []schemas.Values
	// format describes how the node's table parses times and categories, so that requests are
	// parsed in the same way. If it is nil, the model's schema is used unchanged.
	format *inputFormat
	// itemList names a basket recommender's history input, and is empty for other models. readRows
	// leaves that input to readItemLists, which does not scan the catalogue.
	itemList string
	guests   *memo.Last[*schemas.Schema, *schemas.Schema] // caches withGuests; set with itemList
	// asIs accepts a forecast for a series without earlier rows.
	asIs bool
}

// index returns the position of the named input, or -1.
func (in *inputs) index(name string) int {
	return slices.IndexFunc(in.tensors, func(t Tensor) bool { return t.Name == name })
}

// values stores the data of input tensor i in the `into` argument.
func (in *inputs) values(i int, into *schemas.Values) (err error) {
	if in.packed != nil && in.packed[i].Len() > 0 {
		*into = in.packed[i]
		return nil
	}
	*into = schemas.Values{}
	into.Mixed, err = in.tensors[i].values()
	return err
}

// features converts a request's inputs to the model's feature matrix x, which has n rows. The
// inputs are either one tensor per column, or a single, already encoded tensor named "features".
// For per-column tensors, the parsed rows are returned too. The results point into the reusable
// buffers in `space`.
func (r *release) features(
	in inputs, now time.Time, warnings *predictor.Warnings, space *scratch,
) (x []float32, rows []schemas.Row, n int, err error) {
	m := r.model
	space.ownedItems, space.read = nil, nil
	if isFeatureMatrix(m, in.tensors) {
		x, n, err = readFeatureMatrix(m, in, space)
		return x, nil, n, newRequestError(failedInputs, err)
	}
	if rows, err = r.rows(in, warnings, space); err != nil {
		return nil, nil, 0, newRequestError(failedInputs, err)
	}
	if space.ownedItems, err = r.histories.complete(rows, space.lists, now, warnings); err != nil {
		return nil, nil, 0, newRequestError(failedInputs, err)
	}
	notes, err := r.historyFeatures.completeOnline(rows, now, in.asIs)
	if err != nil {
		return nil, nil, 0, err
	}
	for _, note := range notes {
		warnings.AddNote(note)
	}
	var cut int
	if space.read, cut, err = r.encoded(rows); err != nil {
		return nil, nil, 0, err
	}
	if cut > 0 {
		warnings.AddNote(truncationWarning(cut))
	}
	space.x = resize(space.x, len(rows)*m.Network.Inputs())
	m.Statistics.RowFeatures(space.read, space.x)
	return space.x, rows, len(rows), nil
}

// rows converts a request's input tensors, one per column, to rows. The rows point into the
// reusable buffers in `space`. A value that the schema does not list causes a warning, or an error
// if the model is configured to reject unknown values.
func (r *release) rows(
	in inputs, warnings *predictor.Warnings, space *scratch,
) ([]schemas.Row, error) {
	rows, err := readRows(r.model.Schema, in, r.predictor.UnseenHandler(warnings), space)
	if err == nil {
		err = in.checkSpelling(r.model.Schema, space.columns)
	}
	if err == nil {
		space.lists, err = r.readItemLists(in, rows, warnings, space)
	}
	return rows, err
}

// readRows parses a request that has one input tensor per column into rows of the schema s. It
// calls onUnseen for values that the schema does not list.
func readRows(
	s *schemas.Schema, in inputs, onUnseen schemas.Unseen, space *scratch,
) ([]schemas.Row, error) {
	if len(in.tensors) == 0 {
		return nil, errors.New("inputs: no values were given")
	}
	space.columns = resize(space.columns, len(in.tensors))
	columns, n := space.columns, 0
	for i := range in.tensors {
		t := &in.tensors[i]
		if t.Name == "" {
			return nil, fmt.Errorf("inputs[%d]: name is missing", i)
		}
		v := &columns[i]
		if err := in.values(i, v); err != nil {
			return nil, err
		}
		if i == 0 {
			n = v.Len()
		}
		if err := t.check(v.Len(), n, 1); err != nil {
			return nil, err
		}
		if err := predictor.CheckInput(s, t.Name, v); err != nil {
			return nil, err
		}
		if err := t.checkPrecision(s, v); err != nil {
			return nil, err
		}
		if err := t.checkValues(v.Mixed); err != nil {
			return nil, err
		}
	}
	s = in.format.apply(s)
	if in.itemList != "" {
		s = in.guests.Get(s, func() *schemas.Schema { return withGuests(s) })
	}
	return s.ReadInputs(n, func(yield func(string, *schemas.Values) bool) {
		for i := range columns {
			name, values := in.tensors[i].Name, &columns[i]
			if name == in.itemList {
				values = &schemas.Values{}
			}
			if !yield(name, values) {
				return
			}
		}
	}, onUnseen, &space.rows)
}
