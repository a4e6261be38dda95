//go:build linux

package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"choir.example/internal/testutil/freeport"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"

	"github.com/rogpeppe/go-internal/testscript"
)

// testdata/mlflow.txtar reports to a real MLflow server, and reads back what the server stored.
func TestMLflow(t *testing.T) {
	tier.MLflow.Require(t)
	server := startMLflow(t, python.With(t, "mlflow"))
	testscript.Run(t, testscript.Params{
		Files: []string{"testdata/mlflow.txtar"}, RequireExplicitExec: true,
		Setup: func(env *testscript.Env) error {
			env.Setenv("HOME", env.WorkDir)
			env.Setenv("USER", "ada")
			env.Setenv("SERVER", server)
			env.Setenv("FORBIDDEN", strings.Replace(server, "127.0.0.1", "localhost", 1))
			examples, err := filepath.Abs("../../examples")
			env.Setenv("EXAMPLES", examples)
			return err
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"ports": ports(t), "fill": fill, "until": until, "capture": capture, "runs": mlflowRuns,
			"workspace": mlflowWorkspace},
	})
}

// startMLflow starts an MLflow server on loopback that makes no outbound connections, and returns
// its address.
func startMLflow(t *testing.T, python string) string {
	port, dir := freeport.Port(t), t.TempDir()
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	cmd := exec.Command(python, "-m", "mlflow", "server", "--host", "127.0.0.1", "--port", port,
		"--workers", "1", "--backend-store-uri", "sqlite:///mlflow.db", "--enable-workspaces",
		"--allowed-hosts", "127.0.0.1:"+port)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, log, log
	cmd.Env = []string{"HOME=" + dir, "PATH=" + os.Getenv("PATH"), "MLFLOW_DISABLE_TELEMETRY=true",
		"MLFLOW_MODEL_CATALOG_URI=", "MLFLOW_SERVER_ENABLE_JOB_EXECUTION=false"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() { _ = cmd.Wait(); close(ended) }()
	t.Cleanup(func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL); <-ended })
	server, late := "http://127.0.0.1:"+port, time.After(5*time.Minute)
	for {
		// The first request opens the database.
		reply, err := http.Get(server + "/api/2.0/mlflow/experiments/get?experiment_id=0")
		if err == nil {
			reply.Body.Close()
			return server
		}
		select {
		case <-time.After(200 * time.Millisecond):
			continue
		case <-ended:
		case <-late:
		}
		said, _ := os.ReadFile(log.Name())
		t.Fatalf("MLflow did not start:\n%s", said)
	}
}

// workspace NAME creates a workspace on $SERVER.
func mlflowWorkspace(ts *testscript.TestScript, _ bool, args []string) {
	reply, err := http.Post(ts.Getenv("SERVER")+"/api/3.0/mlflow/workspaces", "application/json",
		strings.NewReader(fmt.Sprintf(`{"name": %q}`, args[0])))
	ts.Check(err)
	defer reply.Body.Close()
	if reply.StatusCode >= http.StatusMultipleChoices {
		ts.Fatalf("create a workspace: %s", reply.Status)
	}
}

// runs EXPERIMENT prints the runs in $MLFLOW_WORKSPACE on $SERVER, newest first, with all values of
// each metric.
func mlflowRuns(ts *testscript.TestScript, _ bool, args []string) {
	ask := func(path, body string, into any) {
		method := map[bool]string{true: "GET", false: "POST"}[body == ""]
		req, err := http.NewRequest(method, ts.Getenv("SERVER")+"/api/2.0/mlflow/"+path,
			strings.NewReader(body))
		ts.Check(err)
		req.Header.Set("Content-Type", "application/json")
		req.Header.Set("X-MLFLOW-WORKSPACE", ts.Getenv("MLFLOW_WORKSPACE"))
		reply, err := http.DefaultClient.Do(req)
		ts.Check(err)
		defer reply.Body.Close()
		if reply.StatusCode != http.StatusOK {
			ts.Fatalf("%s: %s", path, reply.Status)
		}
		ts.Check(json.NewDecoder(reply.Body).Decode(into))
	}
	type entry struct {
		Key   string
		Value any
		Step  int
	}
	var found struct {
		Experiment map[string]any
		Runs       []struct {
			Info map[string]any
			Data struct{ Params, Tags, Metrics []entry }
		}
	}
	ask("experiments/get-by-name?experiment_name="+url.QueryEscape(args[0]), "", &found)
	ask("runs/search", fmt.Sprintf(`{"experiment_ids": [%q]}`, found.Experiment["experiment_id"]),
		&found)
	out := ts.Stdout()
	for _, r := range found.Runs {
		id := fmt.Sprint("?run_id=", r.Info["run_id"])
		var artifacts struct{ Files []any }
		ask("artifacts/list"+id, "", &artifacts)
		fmt.Fprintf(out, "run %s %s, %d files, ended %.0f\n", r.Info["run_name"], r.Info["status"],
			len(artifacts.Files), r.Info["end_time"])
		for _, e := range append(r.Data.Params, r.Data.Tags...) {
			fmt.Fprintf(out, "%s = %s\n", e.Key, e.Value)
		}
		for _, m := range r.Data.Metrics {
			var history struct{ Metrics []entry }
			ask("metrics/get-history"+id+"&max_results=25000&metric_key="+url.QueryEscape(m.Key), "",
				&history)
			fmt.Fprint(out, m.Key, ":")
			for _, e := range history.Metrics {
				fmt.Fprintf(out, " %d=%v", e.Step, e.Value)
			}
			fmt.Fprintln(out)
		}
	}
}
