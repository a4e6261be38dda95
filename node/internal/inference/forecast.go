package inference

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/data/plansfile"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
	"choir.example/internal/predict/forecast"
	"choir.example/internal/predict/scoring"
	"choir.example/internal/present/format"
	"choir.example/node/internal/historycache"
)

// forecast handles GET and POST /v2/models/NAME/forecast. Like the scoring of a file, it yields to
// online predictions. It always needs a token, because it lists the ids of the table's series.
func (s *Server) forecast(w http.ResponseWriter, r *http.Request, m *release) {
	if s.tokenAccess(r.Header.Get("Authorization")) < predictAccess {
		s.fail(w, r, newRequestError(failedToken, errPredictToken))
		return
	}
	reply, err := s.forecastExclusive(w, r, m)
	switch {
	case errors.Is(err, errNoTotals):
		ReplyError(w, http.StatusConflict, err)
	case err != nil:
		s.fail(w, r, err)
	default:
		Reply(w, http.StatusOK, reply)
	}
}

var errNoTotals = errors.New("the node has no finished step with sales to forecast from; import " +
	"the order lines into a table with the job's schema")

// forecaster answers one request.
type forecaster struct {
	*Server
	release        *release
	steps          int
	shared, logged bool
	asIs           bool    // accept plans of which none applies, and a young shop's stock
	probability    float64 // that the stock lasts; 0 if no stock is requested
	mix            *servedMix
	cover          forecast.Cover
	noStock        string // why no series gets a stock
	recipe         *totals.Recipe
	table          *totals.Table
	grid           *totals.Grid
	reply          scoring.Forecast
}

func (s *Server) forecastExclusive(
	w http.ResponseWriter, r *http.Request, m *release,
) (*scoring.Forecast, error) {
	f := &forecaster{Server: s, release: m}
	if err := f.readQuery(r.URL.RawQuery); err != nil {
		return nil, newRequestError(failedInputs, err)
	}
	err := s.readBody(w, r, func(plans []byte) error {
		return s.exclusively(r.Context(), func() error { return f.answer(r.Context(), plans) })
	})
	return &f.reply, err
}

func (f *forecaster) answer(ctx context.Context, plans []byte) error {
	l, err := f.release.historyFeatures.lookup()
	if err != nil {
		return err
	}
	t, err := l.Totals()
	if errors.Is(err, historycache.ErrOtherScale) {
		return newRequestError(failedHistory, err)
	}
	if err != nil {
		return err
	}
	active := t.Active(t.End() - 1)
	if len(active) == 0 {
		return errNoTotals
	}
	f.recipe, f.table, f.grid = l.OfTotals, t.Table, l.OfTotals.NewGrid(t.Table, f.steps)
	if err := f.readPlans(plans); err != nil {
		return newRequestError(failedInputs, err)
	}
	f.mix = f.release.mixOf(t)
	return f.run(ctx, active)
}

func (f *forecaster) readQuery(text string) error {
	query, err := url.ParseQuery(text)
	if err != nil {
		return fmt.Errorf("query: %w; in a value such as cover 90%%, write the sign as %%25", err)
	}
	m := f.release.model
	if m.Schema.Problem() != schemas.Totals {
		return fmt.Errorf("model %s does not forecast totals; draft its schema with --horizon", m.Name)
	}
	horizon := totals.Horizon(m.Schema.History)
	f.steps, f.logged = horizon, true
	for name := range query {
		switch value := query.Get(name); {
		case name == "next":
			f.steps, _ = strconv.Atoi(value)
		case name == "cover":
			if f.probability, err = scoring.ParseCover(value); err != nil {
				return fmt.Errorf("cover %w", err)
			}
		case name == answerParameter && (value == sharedAnswer || value == personalAnswer):
			f.shared = value == sharedAnswer
		case name == logParameter && (value == "true" || value == "false"):
			f.logged = value == "true"
		case name == asIsParameter && (value == "true" || value == "false"):
			f.asIs = value == "true"
		default:
			return fmt.Errorf("query: %.40q is %.40q; expected next=N, cover=P, answer=shared, "+
				"log=false or as_is=true", name, value)
		}
	}
	if f.steps < 1 || f.steps > horizon {
		return fmt.Errorf("next is %.40q; expected 1 to %d steps, the model's horizon", query.Get("next"),
			horizon)
	}
	if f.shared && f.probability > 0 {
		return errors.New("cover needs the errors of the node's mix; omit answer=shared")
	}
	return nil
}

// readPlans reads a body of CSV or JSON rows.
func (f *forecaster) readPlans(body []byte) error {
	m := f.release.model
	plans := m.Schema.History.Plans
	switch empty := len(bytes.TrimSpace(body)) == 0; {
	case empty && len(plans) > 0:
		return fmt.Errorf("model %s needs plans; post rows with the columns %s", m.Name,
			strings.Join(totals.PlanColumns(m.Schema), ", "))
	case empty:
		return nil
	case len(plans) == 0:
		return fmt.Errorf("model %s has no planned inputs; send no body, and set the steps with ?next=N",
			m.Name)
	}
	src, err := sourceOf("", body)
	if err != nil {
		return err
	}
	err = plansfile.Read(bytes.NewReader(body), "plans", readers.Format(src.Format), src.CSV,
		scoring.WithTableOptions(m.Schema, f.table.Schema()), func(text string) { f.warn(text) },
		func(_ *readers.Scoring, row schemas.Row) error { return f.grid.Plan(row) })
	if err != nil || f.asIs {
		return err
	}
	if err := f.grid.CheckUsed(); err != nil {
		return fmt.Errorf("%w; check the ids and the order of day and month (--dates), or forecast "+
			"with the usual values by adding as_is=true (--as-is)", err)
	}
	return nil
}

func (f *forecaster) warn(texts ...string) {
	for _, text := range texts {
		if !slices.Contains(f.reply.Warnings, text) {
			f.reply.Warnings = append(f.reply.Warnings, text)
		}
	}
}

// run fills in the reply, a few series at a time.
func (f *forecaster) run(ctx context.Context, active []*totals.Series) error {
	m := f.release
	defer f.batches.acquire(m.cost.workspace + int64(scoring.StepRows(m.model))*m.cost.row)()
	scorer := scoring.Scorer{Model: m.model, Release: m.predictor, Pause: f.Pauser()}
	f.reply.Model, f.reply.Version, f.reply.Answer = m.model.Name, fmt.Sprint(m.version), sharedAnswer
	if !f.shared {
		scorer.Adjust = f.mix.Adjust
		f.reply.Answer = personalAnswer
		f.reply.Weights = new(f.mix.Weights())
	}
	if f.probability > 0 {
		f.cover = f.mix.Cover(f.steps, f.probability)
		if err := f.cover.Check(); err != nil && f.asIs {
			f.warn(err.Error())
		} else if err != nil {
			f.noStock = err.Error() + "; import older sales, omit the cover, or add as_is=true (--as-is)"
		}
	}
	for i := range f.steps {
		f.reply.Steps = append(f.reply.Steps, f.table.Date(f.table.End()+i))
	}
	f.warn(f.table.Warnings(f.deps.Now())...)
	all := len(active)
	active = slices.DeleteFunc(active, func(s *totals.Series) bool { return slices.Contains(s.Names, "") })
	if len(active) < all {
		f.warn("left out " + format.Count(all-len(active), "item") + " whose ids the table has only as " +
			"hashes; import their rows again")
	}
	f.reply.Series = make([]scoring.Series, 0, len(active))
	for some := range slices.Chunk(active, max(scoring.MaxBatchRows(m.model.Schema)/f.steps, 1)) {
		if err := cmp.Or(ctx.Err(), f.add(scorer, some)); err != nil {
			return err
		}
	}
	f.warn(f.grid.Warnings()...)
	if f.deps.Recorder != nil {
		f.deps.Recorder.TryFlush()
		f.deps.Recorder.EndFile(m.model.Name)
	}
	f.deps.Metrics.predictions.WithLabelValues(m.model.Name).Add(float64(len(f.reply.Series) * f.steps))
	return nil
}

func (f *forecaster) add(scorer scoring.Scorer, some []*totals.Series) error {
	var rows []schemas.Row
	for _, s := range some {
		rows = append(rows, f.grid.Rows(s)...)
	}
	found := f.recipe.Complete(f.table, rows)
	f.warn(found.Warnings...)
	var logged *recording
	if f.logged {
		logged = f.startRecording(f.release, &prediction{rows: rows, at: f.deps.Now()}, nil)
	}
	if logged != nil {
		scorer.Adjust = logged.adjustRows(scorer.Adjust)
	}
	a, err := scorer.Score(scoring.Request{}, rows, nil)
	if err != nil {
		return err
	}
	a.Outputs = f.mix.addWindow(a.Outputs, rows)
	// A series has a value for all of its steps or for none.
	refused := map[int]string{}
	for row := 0; f.noStock != "" && row < len(rows); row++ {
		refused[row] = f.noStock
	}
	for row, reason := range found.Refused {
		for step := range f.steps {
			refused[row-row%f.steps+step] = reason
		}
	}
	if logged != nil {
		logged.omit(refused)
		f.deps.Recorder.AddFromFile(&logged.Served)
	}
	schema := f.release.model.Schema
	for i, s := range some {
		one := scoring.Series{ID: map[string]string{}}
		for k, column := range schemas.EntityColumns(schema, schema.History.By[0]) {
			one.ID[column] = s.Names[k]
		}
		if reason := refused[i*f.steps]; reason != "" {
			f.reply.Refused = append(f.reply.Refused, scoring.Refusal{ID: one.ID, Error: reason})
			continue
		}
		for step := range f.steps {
			one.Add(a, i*f.steps+step)
		}
		if f.probability > 0 {
			f.addStock(&one, rows[i*f.steps:][:f.steps], a.Outputs[0].Numbers[i*f.steps:][:f.steps])
		}
		f.reply.Series = append(f.reply.Series, one)
	}
	return nil
}

// addStock sets a series' expected sales over all steps, and the stock that covers them.
func (f *forecaster) addStock(s *scoring.Series, rows []schemas.Row, values []float64) {
	expected := 0.0
	for _, value := range values {
		expected += value
	}
	s.Expected = new(float32(expected))
	s.Stock = new(float32(f.cover.Stock(rows, values)))
}
