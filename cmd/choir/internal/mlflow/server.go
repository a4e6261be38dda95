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

// Flag defines the --mlflow flag.
type Flag struct {
	MLflow *string `name:"mlflow" help:"Log settings, metrics and the model's digest to this MLflow server. choir reads MLFLOW_WORKSPACE and MLFLOW_EXPERIMENT_NAME or MLFLOW_EXPERIMENT_ID, and uses the same credentials and certificates as the MLflow client." placeholder:"URL"`
}

// Server holds the connection settings for an MLflow server and selects an experiment on it.
type Server struct {
	url                        string // the server's URL, without credentials
	user, password             string
	token                      string
	workspace                  string // empty for the server's default
	experiment, experimentByID string // name and id of the experiment; the name takes precedence
	client                     *http.Client
}

// Server returns the server that the flag and the environment configure, or nil if the flag is not
// set. It does not contact the server.
func (f Flag) Server() (*Server, error) {
	if f.MLflow == nil {
		return nil, nil
	}
	u, err := url.Parse(*f.MLflow)
	// Also reject an @ in the path. It means that the password contains a slash, so url.Parse has
	// mistaken part of the password for the path.
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" ||
		u.RawQuery+u.Fragment != "" || strings.Contains(u.Path, "@") {
		return nil, usererr.Usage("--mlflow must be a server URL, such as http://localhost:5000", "")
	}
	s := &Server{
		workspace:      strings.TrimSpace(os.Getenv("MLFLOW_WORKSPACE")),
		token:          strings.TrimSpace(os.Getenv("MLFLOW_TRACKING_TOKEN")),
		experiment:     os.Getenv("MLFLOW_EXPERIMENT_NAME"),
		experimentByID: os.Getenv("MLFLOW_EXPERIMENT_ID"),
		// Do not follow redirects: they could turn a POST into a GET, or send credentials to
		// another host.
		client: &http.Client{Timeout: requestTimeout,
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }},
	}
	switch {
	case s.experiment != "" || s.experimentByID != "":
	case s.workspace == "":
		s.experimentByID = "0" // MLflow's Default experiment
	default:
		// Select the workspace's default experiment by name, because experiment id 0 exists only in
		// MLflow's default workspace.
		s.experiment = "Default"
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
	maxReplyBytes  = 16 << 20
)

// statusError is an HTTP response with a status other than 200. It omits the response body, which
// may quote credentials.
type statusError struct {
	call      string
	status    int
	workspace string
}

func (r *statusError) Error() string {
	text := fmt.Sprintf("%s: %d %s", r.call, r.status, http.StatusText(r.status))
	const credentials = "MLFLOW_TRACKING_TOKEN, MLFLOW_TRACKING_USERNAME and " +
		"MLFLOW_TRACKING_PASSWORD, or ~/.mlflow/credentials"
	switch {
	case r.status == http.StatusUnauthorized:
		text += "; check " + credentials
	case r.status == http.StatusForbidden:
		text += "; check that: (1) the server's --allowed-hosts includes this host and port; (2) your " +
			"MLflow user has the required permissions. The user is set in " + credentials
	case r.status == http.StatusNotFound && r.workspace != "":
		text += fmt.Sprintf("; check that: (1) the workspace %.80q (MLFLOW_WORKSPACE) exists on the "+
			"server; (2) MLFLOW_EXPERIMENT_ID, if set, belongs to that workspace", r.workspace)
	}
	return text
}

func hasStatus(err error, status int) bool {
	var r *statusError
	return errors.As(err, &r) && r.status == status
}

// object is the body of a request.
type object = map[string]any

// call sends a request to the REST API and decodes the response into reply. It uses POST if body is
// not nil, and GET otherwise.
func (s *Server) call(ctx context.Context, path string, body object, reply any) error {
	return s.callVersion(ctx, "2.0", path, body, reply)
}

// checkWorkspaces returns an error if a workspace is set but the server does not support
// workspaces. An older server would ignore the header and store the run where all users can see it.
func (s *Server) checkWorkspaces(ctx context.Context) error {
	if s.workspace == "" {
		return nil
	}
	var info struct {
		Enabled bool `json:"workspaces_enabled"`
	}
	err := s.callVersion(ctx, "3.0", "server-info", nil, &info)
	if hasStatus(err, http.StatusNotFound) { // try the endpoint of older servers
		err = s.callVersion(ctx, "3.0", "server-features", nil, &info)
	}
	if hasStatus(err, http.StatusNotFound) || err == nil && !info.Enabled {
		return errors.New("workspaces are not enabled; start the server with --enable-workspaces, or " +
			"unset MLFLOW_WORKSPACE")
	}
	return err
}

func (s *Server) callVersion(
	ctx context.Context, version, path string, body object, reply any,
) error {
	method, text := http.MethodGet, []byte(nil)
	if body != nil {
		method = http.MethodPost
		text, _ = json.Marshal(body) // cannot fail: only strings and finite numbers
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
	if s.user != "" && s.password != "" { // As in MLflow's client, a password overrides a token.
		req.SetBasicAuth(s.user, s.password)
	} else if s.token != "" {
		req.Header.Set("Authorization", "Bearer "+s.token)
	}
	resp, err := s.client.Do(req)
	if err != nil {
		return cmp.Or(errors.Unwrap(err), err) // strip the URL from the error
	}
	defer resp.Body.Close()
	name, _, _ := strings.Cut(path, "?")
	if resp.StatusCode != http.StatusOK {
		return &statusError{name, resp.StatusCode, s.workspace}
	}
	if json.NewDecoder(io.LimitReader(resp.Body, maxReplyBytes)).Decode(reply) != nil {
		return fmt.Errorf("%s: the response is not a valid MLflow response", name)
	}
	return nil
}
