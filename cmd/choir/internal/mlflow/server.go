package mlflow

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/cli"
)

// Flag is --mlflow.
type Flag struct {
	MLflow *string `name:"mlflow" help:"Report settings, metrics and the model's digest to this MLflow server. It reads MLFLOW_EXPERIMENT_NAME or _ID, and MLFLOW_TRACKING_TOKEN, or _USERNAME and _PASSWORD." placeholder:"URL"`
}

// Server is an MLflow server, and an experiment on it.
type Server struct {
	url              string // without credentials
	user, password   string
	token            string
	experiment, byID string // its name, or else its id
	client           *http.Client
}

// Server returns nil without the flag. It does not contact the server.
func (f Flag) Server() (*Server, error) {
	if f.MLflow == nil {
		return nil, nil
	}
	u, err := url.Parse(*f.MLflow)
	// An @ in the path is the end of a password with a slash.
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" ||
		u.RawQuery+u.Fragment != "" || strings.Contains(u.Path, "@") {
		return nil, cli.Usage("--mlflow wants a server's address, such as http://localhost:5000", "")
	}
	s := &Server{
		user: os.Getenv("MLFLOW_TRACKING_USERNAME"), password: os.Getenv("MLFLOW_TRACKING_PASSWORD"),
		token:      strings.TrimSpace(os.Getenv("MLFLOW_TRACKING_TOKEN")),
		experiment: os.Getenv("MLFLOW_EXPERIMENT_NAME"),
		byID:       cmp.Or(os.Getenv("MLFLOW_EXPERIMENT_ID"), "0"), // MLflow's Default
		// A redirect would turn a POST into a GET, or carry credentials elsewhere.
		client: &http.Client{Timeout: requestTimeout,
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }},
	}
	if password, ok := u.User.Password(); ok {
		s.user, s.password = u.User.Username(), password
	}
	u.User = nil
	s.url = strings.TrimRight(u.String(), "/")
	return s, nil
}

const (
	requestTimeout = 30 * time.Second
	maxReply       = 16 << 20 // bytes
)

// refusal is an answer other than 200. It leaves out the server's text, which may quote
// credentials.
type refusal struct {
	call   string
	status int
}

func (r *refusal) Error() string {
	text := fmt.Sprintf("%s: %d %s", r.call, r.status, http.StatusText(r.status))
	if r.status == http.StatusUnauthorized || r.status == http.StatusForbidden {
		text += "; check MLFLOW_TRACKING_TOKEN, or MLFLOW_TRACKING_USERNAME and _PASSWORD"
	}
	return text
}

func refusedWith(err error, status int) bool {
	var r *refusal
	return errors.As(err, &r) && r.status == status
}

// object is the body of a request.
type object = map[string]any

// call posts a body to the REST API, or without one gets the path, and decodes the reply.
func (s *Server) call(ctx context.Context, path string, body object, reply any) error {
	method, text := http.MethodGet, []byte(nil)
	if body != nil {
		method = http.MethodPost
		text, _ = json.Marshal(body) // texts and finite numbers
	}
	req, err := http.NewRequestWithContext(ctx, method, s.url+"/api/2.0/mlflow/"+path,
		bytes.NewReader(text))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	if s.user != "" && s.password != "" { // as in MLflow's own client, these come before a token
		req.SetBasicAuth(s.user, s.password)
	} else if s.token != "" {
		req.Header.Set("Authorization", "Bearer "+s.token)
	}
	answer, err := s.client.Do(req)
	if err != nil {
		return cmp.Or(errors.Unwrap(err), err) // without the address
	}
	defer answer.Body.Close()
	name, _, _ := strings.Cut(path, "?")
	if answer.StatusCode != http.StatusOK {
		return &refusal{name, answer.StatusCode}
	}
	if json.NewDecoder(io.LimitReader(answer.Body, maxReply)).Decode(reply) != nil {
		return fmt.Errorf("%s: the answer is not MLflow's", name)
	}
	return nil
}
