package inference

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
)

const feedbackPath = "/v2/models/toy/feedback"

// answeringServer returns a server with a store, the toy model and a token.
func answeringServer(t testing.TB) *Server {
	t.Helper()
	s, _ := toyServer(t)
	s.deps.Store, s.token = storetest.New(t, t.TempDir(), 0), "0123456789abcdef0123456789abcdef"
	return s
}

func (t token) show(r *http.Request) { r.Header.Set("Authorization", "Bearer "+string(t)) }

// predictionOf requests a prediction and returns its id.
func predictionOf(t testing.TB, s *Server, body string) string {
	t.Helper()
	return readReply(t, ask(s.handler(), "POST", inferPath, body, nil)).Parameters["prediction_id"]
}

// Feedback turns a prediction's inputs and its outcome into a row, exactly once.
func TestFeedbackBecomesAnExample(t *testing.T) {
	s := answeringServer(t)
	id := predictionOf(t, s, nodetest.Request)
	w := ask(s.handler(), "POST", feedbackPath,
		fmt.Sprintf(`{"prediction_id":%q,"outcome":[true,"no"]}`, id), s.token.show)
	var taken FeedbackTaken
	if err := json.Unmarshal(w.Body.Bytes(), &taken); w.Code != 200 || err != nil ||
		taken.Examples != 2 || taken.Model != "toy" {
		t.Fatalf("%d %s", w.Code, w.Body)
	}
	rows, err := storetest.Rows(s.deps.Store, nil)
	if want := "[[30 100.5 0 1 1] [NaN 20 2 0 0]]"; err != nil || fmt.Sprint(rows) != want {
		t.Errorf("the store holds %v, %v; want %s", rows, err, want)
	}
	w = ask(s.handler(), "POST", feedbackPath,
		fmt.Sprintf(`{"prediction_id":%q,"outcome":[true,true]}`, id), s.token.show)
	if w.Code != 409 || !strings.Contains(w.Body.String(), "already known") {
		t.Errorf("a second outcome: %d %s", w.Code, w.Body)
	}
	storetest.WantRows(t, s.deps.Store, 2)
}

const otherID = "00112233445566778899aabbccddeeff"

func TestBadFeedbackIsRefused(t *testing.T) {
	s := answeringServer(t)
	id := predictionOf(t, s, one(`{"name":"age","datatype":"INT32","shape":[1],"data":[30]}`))
	matrix := predictionOf(t, s, tensorOf("FP32", "[1,6]", "[1,2,3,4,5,6]"))
	inputs := `"inputs":[{"name":"income","datatype":"FP64","shape":[1],"data":[5]}]`
	for name, c := range map[string]struct {
		body string
		code int
		say  string
	}{
		"no JSON":       {`yes`, 400, "body: "},
		"unknown field": {`{"prediction":"x"}`, 400, `unknown field "prediction"`},
		"no id": {`{"outcome":true}`, 400,
			`prediction_id is ""; expected the 32 hexadecimal digits`},
		"id cut": {fmt.Sprintf(`{"prediction_id":%q,"outcome":true}`, id[:30]), 400,
			"prediction_id is "},
		"unknown id": {fmt.Sprintf(`{"prediction_id":%q,"outcome":true}`, otherID), 404,
			"include its inputs in the feedback"},
		"no outcome": {fmt.Sprintf(`{"prediction_id":%q}`, id), 400,
			"outcome: label y: the value is missing"},
		"outcome null": {fmt.Sprintf(`{"prediction_id":%q,"outcome":null}`, id), 400,
			"outcome: label y: the value is missing"},
		"outcome no boolean": {fmt.Sprintf(`{"prediction_id":%q,"outcome":"perhaps"}`, id), 400,
			"outcome: label y: "},
		"outcome out of range": {fmt.Sprintf(`{"prediction_id":%q,"outcome":2}`, id), 400,
			"outcome: label y: "},
		"two outcomes": {fmt.Sprintf(`{"prediction_id":%q,"outcome":[true,true]}`, id), 400,
			"outcome: got 2 values for a prediction of 1 rows"},
		"made from a tensor": {fmt.Sprintf(`{"prediction_id":%q,"outcome":true}`, matrix), 400,
			`made from the single tensor "features", which cannot be stored as a row; include the`},
		"inputs that do not do": {fmt.Sprintf(`{"prediction_id":%q,"outcome":true,"inputs":[{"name":"shoe","datatype":"FP64","shape":[1],"data":[1]}]}`, otherID), 400, "input shoe: the schema has no such column"},
	} {
		w := ask(s.handler(), "POST", feedbackPath, c.body, s.token.show)
		if w.Code != c.code || !strings.Contains(w.Body.String(), strings.ReplaceAll(c.say, `"`, `\"`)) {
			t.Errorf("%s: %d %s, want %d %s", name, w.Code, w.Body, c.code, c.say)
		}
	}
	storetest.WantRows(t, s.deps.Store, 0)
	w := ask(s.handler(), "POST", feedbackPath,
		fmt.Sprintf(`{"prediction_id":%q,"outcome":true,%s}`, otherID, inputs), s.token.show)
	if w.Code != 200 {
		t.Errorf("inputs sent along: %d %s", w.Code, w.Body)
	}
	storetest.WantRows(t, s.deps.Store, 1)
	other := answeringServer(t)
	other.deps.Store = storetest.Open(t, t.TempDir())
	w = ask(other.handler(), "POST", feedbackPath,
		fmt.Sprintf(`{"prediction_id":%q,"outcome":true}`, predictionOf(t, other, nodetest.Request)),
		other.token.show)
	if w.Code != 400 ||
		!strings.Contains(w.Body.String(), "is for schema toy, which does not match this node's") {
		t.Errorf("a store without the schema: %d %s", w.Code, w.Body)
	}
}

// Feedback needs the token even on loopback; predictions do not.
func TestFeedbackNeedsTheToken(t *testing.T) {
	s := answeringServer(t)
	body := fmt.Sprintf(`{"prediction_id":%q,"outcome":[true,true]}`,
		predictionOf(t, s, nodetest.Request))
	for name, show := range map[string]string{"none": "", "wrong": "Bearer x", "empty": "Bearer ",
		"without Bearer": string(s.token), "longer": "Bearer " + string(s.token) + "0",
		"basic": "Basic " + string(s.token)} {
		w := ask(s.handler(), "POST", feedbackPath, body,
			func(r *http.Request) { r.Header.Set("Authorization", show) })
		if w.Code != 401 || !strings.Contains(w.Body.String(), tokenFile) {
			t.Errorf("%s: %d %s", name, w.Code, w.Body)
		}
	}
	storetest.WantRows(t, s.deps.Store, 0)
	s.token = ""
	if w := ask(s.handler(), "POST", feedbackPath, body, token("").show); w.Code != 401 {
		t.Errorf("a server without a token takes an empty one: %d", w.Code)
	}
}

// certificateFiles creates a self-signed certificate.
func certificateFiles(t *testing.T) (cert, key string, pool *x509.CertPool) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-time.Hour),
		NotAfter:    time.Now().Add(time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &private.PublicKey, private)
	if err != nil {
		t.Fatal(err)
	}
	secret, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	cert, key = filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	body := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	nodetest.WriteFile(t, cert, body)
	nodetest.WriteFile(t, key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}))
	pool = x509.NewCertPool()
	pool.AppendCertsFromPEM(body)
	return cert, key, pool
}

// On a non-loopback address the server requires TLS. Without the token it serves only health
// checks.
func TestBeyondLoopback(t *testing.T) {
	cert, key, pool := certificateFiles(t)
	cfg := Config{Dir: t.TempDir()}
	cfg.HTTP, cfg.Certificate, cfg.Key = "0.0.0.0:0", cert, key
	if err := cfg.Validate(); err != nil {
		t.Fatal(err)
	}
	s, err := New(cfg, testDeps(io.Discard))
	if err != nil {
		t.Fatal(err)
	}
	s.Swap(nodetest.Model(t, "toy", 1), 1, [32]byte{})
	defer s.Start()()
	_, port, _ := net.SplitHostPort(s.listener.Addr().String())
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool}}}
	defer client.CloseIdleConnections()
	for _, path := range []string{"/v2/health/live", "/v2/health/ready", "/v2", "/v2/openapi.json",
		"/v2/models/toy", "/v2/nothing"} {
		for credentials, opens := range map[string]bool{
			"": false, "Bearer wrong": false, "Bearer": false, "Basic " + string(s.token): false,
			string(s.token):             false,
			"Bearer " + string(s.token): true, "bearer " + string(s.token): true,
			"BEARER  " + string(s.token): true,
		} {
			r, _ := http.NewRequest("GET", "https://127.0.0.1:"+port+path, nil)
			r.Header.Set("Authorization", credentials)
			resp, err := client.Do(r)
			if err != nil {
				t.Fatal(err)
			}
			resp.Body.Close()
			refused := resp.StatusCode == 401
			if refused == (opens || strings.HasPrefix(path, "/v2/health/")) ||
				refused != (resp.Header.Get("WWW-Authenticate") == `Bearer realm="choir"`) {
				t.Errorf("%s with %q: %s %v", path, credentials, resp.Status, resp.Header)
			}
		}
	}
	if resp, err := http.Get("http://127.0.0.1:" + port + "/v2/health/live"); err == nil &&
		resp.StatusCode == 200 {
		t.Error("it answers without TLS")
	}
	cfg.Key = cert
	_, err = New(cfg, testDeps(io.Discard))
	nodetest.WantError(t, err, "load the prediction server's certificate and key")
}

// Outcomes of predictions by a model with the older schema become rows of the newer one.
func TestFeedbackToAnOlderModel(t *testing.T) {
	s := answeringServer(t)
	if err := s.deps.Store.SetSchema(nodetest.GrownSchema(t)); err != nil {
		t.Fatal(err)
	}
	id := predictionOf(t, s, nodetest.Request)
	w := ask(s.handler(), "POST", feedbackPath,
		fmt.Sprintf(`{"prediction_id":%q,"outcome":[true,"no"]}`, id), s.token.show)
	rows, err := storetest.Rows(s.deps.Store, nil)
	if want := "[[30 100.5 1 1 1] [NaN 20 3 0 0]]"; w.Code != 200 || err != nil ||
		fmt.Sprint(rows) != want {
		// In the new schema, red and blue come after pink.
		t.Errorf("%d %s: the store holds %v, %v; want %s", w.Code, w.Body, rows, err, want)
	}
}
