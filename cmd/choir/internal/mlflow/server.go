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

	"choir.example/internal/usererr"
)

// Flag is --mlflow.
type Flag struct {
	MLflow *string `name:"mlflow" help:"Report settings, metrics and the model's digest to this MLflow server. It reads MLFLOW_WORKSPACE, MLFLOW_EXPERIMENT_NAME or _ID, and the credentials and certificates of MLflow's own client." placeholder:"URL"`
}

// Server is an MLflow server, and an experiment on it.
type Server struct {
	url                        string // without credentials
	user, password             string
	token                      string
	workspace                  string // empty for the server's default
	experiment, experimentByID string // its name, or else its id
	client                     *http.Client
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
		return nil, usererr.Usage("--mlflow wants a server's address, such as http://localhost:5000", "")
	}
	s := &Server{
		workspace:      strings.TrimSpace(os.Getenv("MLFLOW_WORKSPACE")),
		token:          strings.TrimSpace(os.Getenv("MLFLOW_TRACKING_TOKEN")),
		experiment:     os.Getenv("MLFLOW_EXPERIMENT_NAME"),
		experimentByID: os.Getenv("MLFLOW_EXPERIMENT_ID"),
		// A redirect would turn a POST into a GET, or carry credentials elsewhere.
		client: &http.Client{Timeout: requestTimeout,
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }},
	}
	switch {
	case s.experiment != "" || s.experimentByID != "":
	case s.workspace == "":
		s.experimentByID = "0" // MLflow's Default
	default:
		s.experiment = "Default" // experiment 0 belongs to the default workspace
	}
	if u.Scheme == "https" {
		s.client.Transport, err = tlsTransport()
		if err != nil {
			return nil, err
		}
	}
	s.user, s.password = readLogin()
	if password, ok := u.User.Password(); ok {
		s.user, s.password = u.User.Username(), password
	}
	u.User = nil
	s.url = strings.TrimRight(u.String(), "/")
	return s, nil
}

// runURL returns the address of a run's page.
func (s *Server) runURL(experiment, run string) string {
	page := fmt.Sprintf("%s/#/experiments/%s/runs/%s", s.url, experiment, run)
	if s.workspace != "" {
		page += "?workspace=" + url.QueryEscape(s.workspace)
	}
	return page
}

const (
	requestTimeout = 30 * time.Second
	maxReplyBytes  = 16 << 20 // bytes
)

// statusError is an answer other than 200. It leaves out the server's text, which may quote
// credentials.
type statusError struct {
	call      string
	status    int
	workspace string
}

func (r *statusError) Error() string {
	text := fmt.Sprintf("%s: %d %s", r.call, r.status, http.StatusText(r.status))
	const credentials = "MLFLOW_TRACKING_TOKEN, MLFLOW_TRACKING_USERNAME and _PASSWORD, or " +
		"~/.mlflow/credentials"
	switch {
	case r.status == http.StatusUnauthorized:
		text += "; check " + credentials
	case r.status == http.StatusForbidden:
		text += "; check that the server's --allowed-hosts has the host and port of this address, " +
			"and the permissions of the user in " + credentials
	case r.status == http.StatusNotFound && r.workspace != "":
		text += fmt.Sprintf("; check that the server has the workspace %.80q of MLFLOW_WORKSPACE, "+
			"and that an MLFLOW_EXPERIMENT_ID belongs to it", r.workspace)
	}
	return text
}

func hasStatus(err error, status int) bool {
	var r *statusError
	return errors.As(err, &r) && r.status == status
}

// object is the body of a request.
type object = map[string]any

// call posts a body to the REST API, or without one gets the path, and decodes the reply.
func (s *Server) call(ctx context.Context, path string, body object, reply any) error {
	return s.callVersion(ctx, "2.0", path, body, reply)
}

// checkWorkspaces returns an error if a workspace is set and the server has none. An older server
// would ignore the header, and put the run among everybody's.
func (s *Server) checkWorkspaces(ctx context.Context) error {
	if s.workspace == "" {
		return nil
	}
	var info struct {
		Enabled bool `json:"workspaces_enabled"`
	}
	err := s.callVersion(ctx, "3.0", "server-info", nil, &info)
	if hasStatus(err, http.StatusNotFound) { // the route of earlier servers
		err = s.callVersion(ctx, "3.0", "server-features", nil, &info)
	}
	if hasStatus(err, http.StatusNotFound) || err == nil && !info.Enabled {
		return errors.New("it has no workspaces; start it with --enable-workspaces, or unset " +
			"MLFLOW_WORKSPACE")
	}
	return err
}

func (s *Server) callVersion(
	ctx context.Context, version, path string, body object, reply any,
) error {
	method, text := http.MethodGet, []byte(nil)
	if body != nil {
		method = http.MethodPost
		text, _ = json.Marshal(body) // texts and finite numbers
	}
	req, err := http.NewRequestWithContext(ctx, method, s.url+"/api/"+version+"/mlflow/"+path,
		bytes.NewReader(text))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	if s.workspace != "" {
		req.Header.Set("X-MLFLOW-WORKSPACE", s.workspace)
	}
	if s.user != "" && s.password != "" { // as in MLflow's own client, these come before a token
		req.SetBasicAuth(s.user, s.password)
	} else if s.token != "" {
		req.Header.Set("Authorization", "Bearer "+s.token)
	}
	resp, err := s.client.Do(req)
	if err != nil {
		return cmp.Or(errors.Unwrap(err), err) // without the address
	}
	defer resp.Body.Close()
	name, _, _ := strings.Cut(path, "?")
	if resp.StatusCode != http.StatusOK {
		return &statusError{name, resp.StatusCode, s.workspace}
	}
	if json.NewDecoder(io.LimitReader(resp.Body, maxReplyBytes)).Decode(reply) != nil {
		return fmt.Errorf("%s: the answer is not MLflow's", name)
	}
	return nil
}
