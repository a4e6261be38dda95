package mlflow

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// ownHome sets a new home directory to hide the user's credentials file, and returns that
// directory.
func ownHome(t *testing.T) string {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("USERPROFILE", home)
	return home
}

func write(t *testing.T, path string, text []byte) string {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestVariablesComeBeforeTheCredentialsFile(t *testing.T) {
	write(t, filepath.Join(ownHome(t), ".mlflow", "credentials"), []byte("[mlflow]\r\n"+
		"MLflow_Tracking_Username: ada\r\nmlflow_tracking_password = 100%% a=b #c\r\n"+
		"# mlflow_tracking_password = old\n[other]\nmlflow_tracking_username = bob\n"))
	t.Setenv("MLFLOW_TRACKING_PASSWORD", "")
	address := "http://tracker.invalid"
	for variable, want := range map[string]string{"": "ada", "eve": "eve"} {
		t.Setenv("MLFLOW_TRACKING_USERNAME", variable)
		s, err := Flag{&address}.Server()
		if err != nil || s.user != want || s.password != "100% a=b #c" {
			t.Errorf("got %+v, want %s: %v", s, want, err)
		}
	}
}

func TestCertificatesComeFromTheirVariables(t *testing.T) {
	dir := ownHome(t)
	server := httptest.NewUnstartedServer(http.HandlerFunc(
		func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "{}") }))
	// TLS 1.3 rejects a client only after the handshake, so the error would vary. Use TLS 1.2.
	server.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert, MaxVersion: tls.VersionTLS12}
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	key, err := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE",
		Bytes: server.Certificate().Raw})
	root := write(t, filepath.Join(dir, "roots", "ca.pem"), certificate)
	client := write(t, filepath.Join(dir, "client.pem"),
		append(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), certificate...))
	for _, c := range []struct {
		server, client string
		want           string // part of the error; empty if the call works
	}{
		{root, client, ""},
		{filepath.Dir(root), client, ""},
		{"", client, "failed to verify certificate"},
		{root, "", "remote error: tls: handshake failure"},
		{root + ".missing", client, "MLFLOW_TRACKING_SERVER_CERT_PATH: open"},
		{write(t, filepath.Join(dir, "empty.pem"), nil), client, "has no PEM certificate"},
		{root, root, "MLFLOW_TRACKING_CLIENT_CERT_PATH: expected a PEM file"},
	} {
		t.Setenv("MLFLOW_TRACKING_SERVER_CERT_PATH", c.server)
		t.Setenv("MLFLOW_TRACKING_CLIENT_CERT_PATH", c.client)
		s, err := Flag{&server.URL}.Server()
		if err == nil {
			err = s.call(t.Context(), "experiments/get", nil, &object{})
		}
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
