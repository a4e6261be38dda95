package demo

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"choir.example/internal/data/schemas"
)

// endpoint is the URL of a model's predictions, and the bearer token for them.
type endpoint struct{ url, token string }

// predict waits until a node serves the release, and requests a prediction from it over HTTP.
func (d *demo) predict(ctx context.Context) error {
	d.progress("requesting a prediction from a node")
	var name string
	select {
	case name = <-d.adopted:
	case <-ctx.Done():
		return fmt.Errorf("wait for a node to serve the release: %w", ctx.Err())
	}
	url := "http://" + d.f.Node(name).Address() + "/v2/models/" + d.spec.Model + "/infer"
	body := []byte(d.description.request)
	if len(body) == 0 {
		var err error
		if body, err = inferBody(d.schema, poolRows(d.parts).Held[0]); err != nil {
			return err
		}
	}
	token, err := os.ReadFile(filepath.Join(d.cfg.Dir, name, "predict.token"))
	if err != nil {
		return fmt.Errorf("read the node's token: %w", err)
	}
	to := endpoint{url: url, token: strings.TrimSpace(string(token))}
	client := &http.Client{Transport: &http.Transport{}}
	defer client.CloseIdleConnections()
	answer, err := infer(ctx, client, to, body)
	if err != nil {
		return err
	}
	d.result.Request, d.result.Answer = string(body), string(answer)
	var reply struct {
		Version    string `json:"model_version"`
		Parameters struct {
			Variant string `json:"variant"`
		} `json:"parameters"`
		Outputs []struct {
			Name string `json:"name"`
			Data []any  `json:"data"`
		} `json:"outputs"`
	}
	if err := json.Unmarshal(answer, &reply); err != nil {
		return fmt.Errorf("unexpected response to the prediction request: %s", answer)
	}
	for _, o := range reply.Outputs {
		if len(o.Data) == 1 {
			d.result.Outputs = append(d.result.Outputs, Output{o.Name, o.Data[0]})
		} else if len(o.Data) > 0 && len(o.Data) != d.schema.Classes() {
			// Include outputs that are lists, such as recommended items. The condition above
			// excludes lists with one value per class, which are assumed to be class probabilities.
			d.result.Outputs = append(d.result.Outputs, Output{o.Name, o.Data})
		}
	}
	if len(d.result.Outputs) == 0 {
		return fmt.Errorf("unexpected response to the prediction request: %s", answer)
	}
	d.result.Prediction.ModelVersion = reply.Version
	d.result.HTTPVariant = reply.Parameters.Variant
	d.result.HTTP, err = latencyHTTP(ctx, client, to, body)
	return err
}

// latencyHTTP times requests on one connection, one after another.
func latencyHTTP(
	ctx context.Context, client *http.Client, to endpoint, body []byte,
) (Latency, error) {
	times := make([]time.Duration, 0, 500)
	for range cap(times) {
		start := time.Now()
		if _, err := infer(ctx, client, to, body); err != nil {
			return Latency{}, err
		}
		times = append(times, time.Since(start))
	}
	return quantiles(times), nil
}

// inferBody builds an Open Inference Protocol request for one row.
func inferBody(schema *schemas.Schema, row schemas.Row) ([]byte, error) {
	type input struct {
		Name     string `json:"name"`
		Datatype string `json:"datatype"`
		Shape    []int  `json:"shape"`
		Data     []any  `json:"data"`
	}
	var inputs []input
	for i, c := range schema.Columns {
		switch x := row[i]; {
		case c.Name == schema.Label || x != x:
		case c.Kind == schemas.Numeric:
			inputs = append(inputs, input{c.Name, "FP64", []int{1}, []any{x}})
		case c.Kind == schemas.Category:
			inputs = append(inputs, input{c.Name, "BYTES", []int{1}, []any{c.Categories[int(x)]}})
		default:
			inputs = append(inputs, input{c.Name, "BOOL", []int{1}, []any{x == 1}})
		}
	}
	b, err := json.Marshal(map[string]any{"inputs": inputs})
	if err != nil {
		return nil, fmt.Errorf("encode prediction request: %w", err)
	}
	return b, nil
}

// infer posts one request and returns the response body.
func infer(ctx context.Context, client *http.Client, to endpoint, body []byte) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, to.url, bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("request a prediction: %w", err)
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Authorization", "Bearer "+to.token)
	resp, err := client.Do(req)
	if err != nil {
		return nil, fmt.Errorf("request a prediction: %w", err)
	}
	defer resp.Body.Close()
	var out bytes.Buffer
	if _, err := out.ReadFrom(resp.Body); err != nil {
		return nil, fmt.Errorf("request a prediction: %w", err)
	}
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("request a prediction: %s: %s", resp.Status, out.String())
	}
	return out.Bytes(), nil
}
