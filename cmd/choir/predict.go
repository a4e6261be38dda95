package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/modelfile"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/pause"
	"choir.example/model"
	"choir.example/model/data"
	"choir.example/model/predict"
	"choir.example/model/task"
	"choir.example/node"
)

// predictCommand is `choir predict`.
type predictCommand struct {
	serverFlag
	cli.OutputFlag
	Name       string   `arg:"" help:"The model's name, or a model file." placeholder:"NAME|FILE"`
	Reasons    bool     `help:"Also name the inputs that spoke most for the answer."`
	Items      int      `short:"k" default:"10" help:"Number of items that a recommender offers."`
	Exclude    []string `help:"Items that a recommender must not offer, such as those sold out." placeholder:"ITEM"`
	Candidates []string `help:"The only items that a recommender may offer." placeholder:"ITEM"`
	Values     []string `arg:"" optional:"" help:"KEY=VALUE for each input. Inputs that you leave out are missing values." placeholder:"KEY=VALUE"`
}

// Help is the text of --help.
func (predictCommand) Help() string {
	return `Asks the node on this machine for a prediction, over the Open Inference Protocol. Keep the
prediction's id for choir feedback. A model file of choir train or choir model pull answers
without a node: choir predict purchase.safetensors pages=12. A model of images takes the path of a
PNG or JPEG file: choir predict pets cat.jpg.

Example: choir predict purchase pages=12 minutes=7.5 weekend=true`
}

// serverFlag has the flags that find the prediction server.
type serverFlag struct {
	nodeFlag
	URL   string `name:"url" help:"Address of the prediction server. Default: the one in the node's configuration." placeholder:"URL"`
	Token string `name:"token-file" help:"File with the bearer token. Default: http.token in the node's directory." placeholder:"FILE" type:"path"`
	CA    string `name:"ca" help:"PEM file of the certificate to trust for an https URL. Default: the one in the node's configuration." placeholder:"FILE" type:"path"`
}

// server is a client of the prediction server.
type server struct {
	url    string
	bearer string
	client *http.Client
}

// server finds the address and the token. The token may be missing if it is not needed.
func (s serverFlag) server() (*server, error) {
	out := &server{url: strings.TrimRight(s.URL, "/"), client: &http.Client{Timeout: 30 * time.Second}}
	if u, err := url.Parse(out.url); s.URL != "" &&
		(err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "") {
		return nil, cli.Usage(fmt.Sprintf("--url is %q, want the address of a prediction server",
			s.URL), "give one such as http://127.0.0.1:8080")
	}
	path, ca := s.Token, s.CA
	if s.URL == "" || path == "" {
		file, err := s.file()
		switch {
		case err != nil && s.URL == "":
			return nil, err
		case err == nil && s.URL == "" && file.HTTP == "":
			return nil, cli.WithHint(errors.New("the node has no prediction server"),
				"set http in its configuration, such as 127.0.0.1:8080")
		case err == nil && s.URL == "":
			out.url = "http://" + file.HTTP
			if file.Certificate != "" {
				out.url = "https://" + file.HTTP
				ca = cmp.Or(ca, file.Certificate)
			}
		}
		if err == nil && path == "" {
			path = filepath.Join(file.Dir, "http.token")
		}
	}
	if ca != "" {
		pem, err := os.ReadFile(ca)
		if err != nil {
			return nil, fmt.Errorf("read certificate: %w", err)
		}
		pool := x509.NewCertPool()
		if !pool.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("%s holds no certificate in PEM form", ca)
		}
		out.client.Transport = &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool,
			MinVersion: tls.VersionTLS13}}
	}
	token, err := cli.ReadSecretLine("token file", path)
	if err == nil {
		out.bearer = token
	} else if s.Token != "" || !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	return out, nil
}

// call sends body as JSON, unless it is nil, and decodes the answer.
func (s *server) call(ctx context.Context, method, path string, body, into any) error {
	var r io.Reader
	if body != nil {
		b, err := json.Marshal(body)
		if err != nil {
			return err
		}
		r = bytes.NewReader(b)
	}
	req, err := http.NewRequestWithContext(ctx, method, s.url+path, r)
	if err != nil {
		return fmt.Errorf("ask the node at %s: %w", s.url, err)
	}
	if body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	if s.bearer != "" {
		req.Header.Set("Authorization", "Bearer "+s.bearer)
	}
	resp, err := s.client.Do(req)
	if err != nil {
		return cli.WithHint(fmt.Errorf("ask the node: %w", err),
			"does the node run, and does its configuration have this http address?")
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(io.LimitReader(resp.Body, 32<<20))
	if err != nil {
		return fmt.Errorf("ask the node: %w", err)
	}
	if resp.StatusCode/100 != 2 {
		return serverError(resp.StatusCode, b)
	}
	if into == nil {
		return nil
	}
	if err := json.Unmarshal(b, into); err != nil {
		return fmt.Errorf("%s answered no JSON: %w", s.url, err)
	}
	return nil
}

// serverError returns the node's error with a hint.
func serverError(code int, body []byte) error {
	var said node.ErrorReply
	if json.Unmarshal(body, &said) != nil || said.Error == "" {
		said.Error = http.StatusText(code)
	}
	err := fmt.Errorf("the node answered: %w", said.Err())
	if errors.Is(err, data.ErrNewID) {
		return cli.WithHint(err, rowsfile.Growth)
	}
	switch code {
	case http.StatusUnauthorized, http.StatusForbidden:
		return cli.WithHint(err,
			"give the node's token with --token-file; it is in http.token in the node's directory")
	case http.StatusNotFound:
		if errors.Is(err, node.ErrUnknownPrediction) {
			return cli.WithHint(err, "give the inputs again: choir feedback ID yes KEY=VALUE …")
		}
		return cli.WithHint(&notFoundError{err},
			"choir node status lists the node's models")
	}
	return err
}

// tensorView is an input or output of the protocol.
type tensorView struct {
	Name     string `json:"name"`
	Datatype string `json:"datatype"`
	Shape    []int  `json:"shape"`
	Data     []any  `json:"data,omitempty"`
}

// prediction is the protocol's answer.
type prediction struct {
	ModelName    string            `json:"model_name"`
	ModelVersion string            `json:"model_version"`
	Parameters   map[string]string `json:"parameters"`
	Outputs      []tensorView      `json:"outputs"`
}

// Run asks for a prediction.
func (c *predictCommand) Run(ctx context.Context, t *cli.Terminal) error {
	if strings.HasSuffix(c.Name, modelfile.Suffix) || strings.ContainsRune(c.Name, filepath.Separator) {
		return c.fromFile(t)
	}
	s, err := c.server()
	if err != nil {
		return err
	}
	path := "/v2/models/" + url.PathEscape(c.Name)
	inputs, err := s.inputs(ctx, path, c.Values)
	if err != nil {
		return err
	}
	request := map[string]any{"inputs": inputs.columns, "parameters": map[string]any{
		"k": c.Items, "exclude": c.Exclude, "candidates": c.Candidates}}
	if c.Reasons {
		request["outputs"] = append(inputs.outputs, tensorName{"reasons"})
	}
	var answer prediction
	if err := s.call(ctx, http.MethodPost, path+"/infer", request, &answer); err != nil {
		return err
	}
	if c.JSON() {
		return cli.PrintJSON(t.Out, answer)
	}
	if warnings := answer.Parameters["warnings"]; warnings != "" {
		for line := range strings.SplitSeq(warnings, "\n") {
			fmt.Fprintf(t.Err, "choir: warning: %s\n", line)
		}
	}
	answer.print(t.Out, inputs.labels)
	_, err = fmt.Fprintf(t.Out, "model %s, release %s, %s; prediction %s\n", answer.ModelName,
		answer.ModelVersion, answer.Parameters["variant"], answer.Parameters["prediction_id"])
	return err
}

// labelsShown is how many labels people see with their probabilities.
const labelsShown = 3

// print prints the outputs for one row. Of several probabilities it prints the highest, with the
// labels that they belong to.
func (p *prediction) print(w io.Writer, labels []string) {
	for _, o := range p.Outputs {
		if len(labels) == 0 || len(o.Data) != len(labels) || o.Name != "probabilities" {
			fmt.Fprintf(w, "%s %s\n", o.Name, cmp.Or(o.text(), "(none)"))
			continue
		}
		order := make([]int, len(labels))
		for i := range order {
			order[i] = i
		}
		number := func(i int) float64 { x, _ := o.Data[i].(float64); return x }
		slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(number(b), number(a)) })
		for _, i := range order[:min(len(order), labelsShown)] {
			fmt.Fprintf(w, "%.4f %s\n", number(i), labels[i])
		}
	}
}

// text returns the values with blanks between them. Items that have blanks get quotes.
func (t *tensorView) text() string {
	words := make([]string, len(t.Data))
	for i, v := range t.Data {
		if words[i] = fmt.Sprint(v); t.Name == "items" && strings.Contains(words[i], " ") {
			words[i] = strconv.Quote(words[i])
		}
	}
	return strings.TrimSpace(strings.Join(words, " "))
}

// notFoundError says that the node does not have what was asked for.
type notFoundError struct{ error }

func (e *notFoundError) Unwrap() error { return e.error }

// A node fetches a new release a moment after its job has finished. A model that the node does not
// have is asked for again for this long.
const (
	releaseArrives = 2 * time.Second
	releaseAgain   = 100 * time.Millisecond
)

// asked is what a prediction request needs to know of a model.
type asked struct {
	columns []tensorView // inputs with their values
	outputs []tensorName
	labels  []string // of several probabilities
}

type tensorName struct {
	Name string `json:"name"`
}

// inputs asks for the model's inputs and fills them from KEY=VALUE.
func (s *server) inputs(ctx context.Context, path string, values []string) (a asked, err error) {
	var meta struct {
		Inputs     []tensorView `json:"inputs"`
		Outputs    []tensorName `json:"outputs"`
		Properties struct {
			Labels, Identity, Image string
			ImageShape              string `json:"image_shape"`
		}
	}
	err = s.call(ctx, http.MethodGet, path, nil, &meta)
	var missing *notFoundError
	for left := releaseArrives; errors.As(err, &missing) && left > 0; left -= releaseAgain {
		if pause.For(ctx, releaseAgain) != nil {
			break
		}
		err = s.call(ctx, http.MethodGet, path, nil, &meta)
	}
	if err != nil {
		return a, err
	}
	a.outputs = meta.Outputs
	if text := meta.Properties.Labels; text != "" {
		if err := json.Unmarshal([]byte(text), &a.labels); err != nil {
			return a, fmt.Errorf("labels of the model: %w", err)
		}
	}
	// leave out the input that has all features in one
	columns := slices.DeleteFunc(meta.Inputs, func(in tensorView) bool { return len(in.Shape) > 1 })
	var further []string // the table's keys and owners, for feedback
	if err := json.Unmarshal([]byte(cmp.Or(meta.Properties.Identity, "[]")), &further); err != nil {
		return a, fmt.Errorf("keys of the model's table: %w", err)
	}
	for _, name := range further {
		columns = append(columns, tensorView{Name: name, Datatype: "BYTES"})
	}
	if name := meta.Properties.Image; name != "" {
		columns = append(columns, tensorView{Name: name, Datatype: "BYTES"})
		if values, err = rowsfile.WithResized(values, name, meta.Properties.ImageShape); err != nil {
			return a, err
		}
	}
	a.columns, err = parseInputs(columns, values)
	return a, err
}

// parseInputs makes inputs of one row from KEY=VALUE.
func parseInputs(known []tensorView, values []string) ([]tensorView, error) {
	out := []tensorView{}
	if len(values) == 0 {
		return nil, cli.Usage("there are no inputs",
			"give KEY=VALUE for the inputs that you know: "+firstOf(inputNames(known)))
	}
	for _, text := range values {
		key, value, ok := strings.Cut(text, "=")
		if !ok {
			return nil, cli.Usage(fmt.Sprintf("%q is not KEY=VALUE", text),
				"choir predict NAME pages=12 weekend=true")
		}
		i := slices.IndexFunc(known, func(in tensorView) bool { return in.Name == key })
		if i < 0 {
			return nil, cli.Usage(fmt.Sprintf("the model has no input %q", key),
				cli.Suggest(key, inputNames(known)))
		}
		if slices.ContainsFunc(out, func(in tensorView) bool { return in.Name == key }) {
			return nil, cli.Usage(fmt.Sprintf("%s is given twice", key), "")
		}
		v, err := parseInput(known[i].Datatype, value)
		if err != nil {
			return nil, cli.Usage(fmt.Sprintf("%s is %q, want %v", key, value, err), "")
		}
		out = append(out, tensorView{Name: key, Datatype: known[i].Datatype, Shape: []int{1},
			Data: []any{v}})
	}
	return out, nil
}

// firstOf joins the first words of a long list.
func firstOf(words []string) string {
	const most = 20
	if len(words) <= most {
		return strings.Join(words, ", ")
	}
	return strings.Join(words[:most], ", ") + " …"
}

func inputNames(inputs []tensorView) (out []string) {
	for _, in := range inputs {
		out = append(out, in.Name)
	}
	return slices.Compact(out)
}

// parseInput converts a value to the type of an input.
func parseInput(datatype, value string) (any, error) {
	switch datatype {
	case "BOOL":
		if value != "true" && value != "false" {
			return nil, errors.New("true or false")
		}
		return value == "true", nil
	case "BYTES":
		return value, nil
	}
	x, err := strconv.ParseFloat(value, 64)
	if err != nil || math.IsNaN(x) || math.IsInf(x, 0) {
		return nil, errors.New("a number")
	}
	return x, nil
}

// fromFile predicts with the model in a file, as a node would, without a node.
func (c *predictCommand) fromFile(t *cli.Terminal) error {
	if c.URL != "" || c.Token != "" || c.CA != "" {
		return cli.Usage("--url, --token-file and --ca cannot be used with a model file",
			"choir predict "+filepath.Base(c.Name)+" KEY=VALUE …")
	}
	if c.Items < 1 {
		return cli.Usage(fmt.Sprintf("--items is %d, want at least 1", c.Items), "")
	}
	release, err := loadRelease(c.Name)
	if err != nil {
		return err
	}
	var known []tensorView
	for _, name := range release.Inputs {
		known = append(known, tensorView{Name: name, Datatype: "BYTES"})
	}
	if release.Image != "" {
		known = append(known, tensorView{Name: release.Image, Datatype: "BYTES"})
		if c.Values, err = rowsfile.WithImage(c.Values, release.Image, nil); err != nil {
			return err
		}
	}
	inputs, err := parseInputs(known, c.Values)
	if err != nil {
		return err
	}
	values := map[string]any{}
	for _, in := range inputs {
		values[in.Name] = in.Data[0]
	}
	got, err := release.Predict(values, predict.Options{Items: c.Items, Reasons: c.Reasons,
		Filter: &predict.Filter{Exclude: c.Exclude, Candidates: c.Candidates}})
	if err != nil {
		return err
	}
	for _, line := range got.Warnings {
		fmt.Fprintf(t.Err, "choir: warning: %s\n", line)
	}
	answer := prediction{ModelName: release.Name, Outputs: tensorViews(got.Outputs),
		Parameters: map[string]string{"variant": release.Variant}}
	if c.JSON() {
		return cli.PrintJSON(t.Out, answer)
	}
	answer.print(t.Out, release.Labels)
	_, err = fmt.Fprintf(t.Out, "model %s, %s, from %s\n", release.Name, release.Variant, c.Name)
	return err
}

// loadRelease reads a model file that can answer without a node.
func loadRelease(path string) (*predict.Release, error) {
	file, err := os.ReadFile(path)
	if err != nil {
		return nil, cli.FileError("model", err)
	}
	release, err := predict.Load(file)
	if err == nil {
		return release, nil
	}
	if m, bad := model.DecodeAny(file); bad == nil && m.Schema == nil {
		return nil, cli.WithHint(fmt.Errorf("%s has no schema, which says what the inputs mean", path),
			"choir train writes the schema for models of rows")
	}
	if err = fmt.Errorf("%s: %w", path, err); errors.Is(err, model.ErrExternal) {
		return nil, cli.WithHint(err, "ask a node that has the trainer")
	}
	return nil, err
}

// tensorViews returns an answer for one row.
func tensorViews(answer []task.Tensor) (views []tensorView) {
	for _, a := range answer {
		v := tensorView{Name: a.Name, Datatype: a.Datatype(), Shape: []int{1}}
		if a.Width > 0 {
			v.Shape = append(v.Shape, a.Width)
		}
		for i := range a.Len() {
			v.Data = append(v.Data, a.Value(i))
		}
		views = append(views, v)
	}
	return views
}
