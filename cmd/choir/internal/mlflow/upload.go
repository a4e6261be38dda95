package mlflow

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"
)

// idTag is the tag that later commands use to find an existing run.
const idTag = "choir.id"

// Limits on the number of entries per request. MLflow accepts 1,000 entries, of which 100 may be
// parameters and tags.
const (
	maxParamsAndTags = 100
	maxMetrics       = 900
)

type pair struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

type metric struct {
	Key   string  `json:"key"`
	Value float64 `json:"value"`
	Time  int64   `json:"timestamp"` // Unix milliseconds; 0 means the run's start time
	Step  int64   `json:"step"`
}

// storedRun is a run as returned by the server.
type storedRun struct {
	Info struct {
		ID         string `json:"run_id"`
		Experiment string `json:"experiment_id"`
		Status     Status `json:"status"`
		Start      int64  `json:"start_time"`
	}
	Data struct {
		// Metrics holds one value for each metric: the value with the highest step.
		Metrics []struct {
			Key  string
			Step int64
		}
		Params, Tags []pair
	}
}

// uploader sends parameters, tags and metrics to one MLflow run, and skips those that the server
// already has. It is used by a single goroutine. After an error it fetches the run again, because
// the server may have applied the failed request anyway.
type uploader struct {
	server    *Server
	name, id  string
	startTime time.Time
	onSuccess func() // called after each successful request

	run    *storedRun        // nil until open finds or creates the run
	steps  map[string]int64  // highest step sent for each metric
	params map[string]string // parameters that the server already has
	tags   map[string]string // tags that the server already has
}

func (d *uploader) call(ctx context.Context, path string, body object, reply any) error {
	err := d.server.call(ctx, path, body, reply)
	if err != nil {
		d.run = nil
		return err
	}
	d.onSuccess()
	return nil
}

// open finds the run, or creates it.
func (d *uploader) open(ctx context.Context) error {
	if d.run != nil {
		return nil
	}
	if err := d.server.checkWorkspaces(ctx); err != nil {
		return err
	}
	experiment, err := d.experimentID(ctx)
	if err != nil {
		return err
	}
	var reply struct {
		Runs []storedRun
		Run  storedRun
	}
	if err := d.call(ctx, "runs/search", object{"experiment_ids": []string{experiment},
		"filter": fmt.Sprintf("tags.`%s` = '%s'", idTag, d.id), "max_results": 1}, &reply); err != nil {
		return err
	}
	if len(reply.Runs) > 0 {
		reply.Run = reply.Runs[0]
	} else if err := d.call(ctx, "runs/create", object{"experiment_id": experiment,
		"run_name": d.name, "start_time": d.startTime.UnixMilli(),
		"tags": []pair{{idTag, d.id}, {"mlflow.source.name", "choir"}}}, &reply); err != nil {
		return err
	}
	if reply.Run.Info.ID == "" {
		return errors.New("runs/create: the response is not a valid MLflow response")
	}
	d.run, d.steps = &reply.Run, map[string]int64{}
	d.params, d.tags = byKey(d.run.Data.Params), byKey(d.run.Data.Tags)
	for _, m := range d.run.Data.Metrics {
		d.steps[m.Key] = m.Step
	}
	return nil
}

func byKey(pairs []pair) map[string]string {
	all := map[string]string{}
	for _, p := range pairs {
		all[p.Key] = p.Value
	}
	return all
}

// experimentID returns the experiment's id. If the experiment is selected by name and does not
// exist, experimentID creates it.
func (d *uploader) experimentID(ctx context.Context) (string, error) {
	name := d.server.experiment
	if name == "" {
		return d.server.experimentByID, nil
	}
	var reply struct {
		ID         string `json:"experiment_id"`
		Experiment struct {
			ID    string `json:"experiment_id"`
			Stage string `json:"lifecycle_stage"`
		}
	}
	err := d.call(ctx, "experiments/get-by-name?experiment_name="+url.QueryEscape(name), nil, &reply)
	if hasStatus(err, http.StatusNotFound) {
		err = d.call(ctx, "experiments/create", object{"name": name}, &reply)
		return reply.ID, err
	}
	if reply.Experiment.Stage == "deleted" {
		return "", fmt.Errorf("experiment %q has been deleted; restore it, or choose another experiment",
			name)
	}
	return reply.Experiment.ID, err
}

// send uploads the entries and then updates the run's status.
func (d *uploader) send(ctx context.Context, e entries) error {
	if err := d.open(ctx); err != nil {
		return err
	}
	grown := false
	for len(e.params)+len(e.tags)+len(e.metrics) > 0 {
		params, tags := d.takeParamsAndTags(&e)
		metrics := d.takeMetrics(&e)
		grown = grown || len(metrics) > 0
		if len(params)+len(tags)+len(metrics) == 0 {
			continue
		}
		if err := d.call(ctx, "runs/log-batch", object{"run_id": d.run.Info.ID, "params": params,
			"tags": tags, "metrics": metrics}, &object{}); err != nil {
			return err
		}
	}
	// MLflow changes a run's end time whenever its status is updated. A finished run is therefore
	// updated only if it has new metrics or a different final status.
	same, stillRunning := e.status == d.run.Info.Status, e.status == running
	if same && stillRunning || !grown && (same || stillRunning) {
		return nil
	}
	update := object{"run_id": d.run.Info.ID, "status": e.status}
	if e.status != running {
		update["end_time"] = time.Now().UnixMilli()
	}
	d.run.Info.Status = e.status
	return d.call(ctx, "runs/update", update, &object{})
}

// takeParamsAndTags removes the parameters and tags for one request from e and returns them. MLflow
// parameters are immutable, so a changed value is sent as a tag with the prefix "updated.".
func (d *uploader) takeParamsAndTags(e *entries) (params, tags []pair) {
	params, tags = []pair{}, []pair{}
	tag := func(p pair) {
		if d.tags[p.Key] != p.Value {
			d.tags[p.Key], tags = p.Value, append(tags, p)
		}
	}
	for ; len(e.params) > 0 && len(params)+len(tags) < maxParamsAndTags; e.params = e.params[1:] {
		p := e.params[0]
		first, known := d.params[p.Key]
		if !known {
			d.params[p.Key], params = p.Value, append(params, p)
		} else if first != p.Value || d.tags["updated."+p.Key] != "" {
			tag(pair{"updated." + p.Key, p.Value})
		}
	}
	for ; len(e.tags) > 0 && len(params)+len(tags) < maxParamsAndTags; e.tags = e.tags[1:] {
		tag(e.tags[0])
	}
	return params, tags
}

// takeMetrics removes the metrics for one request from e and returns them.
func (d *uploader) takeMetrics(e *entries) []metric {
	metrics := []metric{}
	for ; len(e.metrics) > 0 && len(metrics) < maxMetrics; e.metrics = e.metrics[1:] {
		m := e.metrics[0]
		if last, known := d.steps[m.Key]; known && m.Step <= last {
			continue
		}
		if m.Time == 0 {
			m.Time = d.run.Info.Start
		}
		d.steps[m.Key], metrics = m.Step, append(metrics, m)
	}
	return metrics
}
