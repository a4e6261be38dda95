//go:build linux

package live_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"choir.example/internal/testutil/freeport"
	"choir.example/internal/testutil/python"
	"choir.example/internal/testutil/tier"
)

// external is the architecture of the script that withTrainer saves.
const external = "architecture: {name: external, model: start.safetensors}\n"

// session is a row of deploy/local/shop.yaml.
const session = "hour=9 device=mobile source=advert category=music favourite=false price=18 " +
	"discount=true rating=4 usual_spend=30 visits=3 pages=9 seconds=200"

// withTrainer starts coordinators, and the nodes n1, n2, … with a script as their trainer.
func withTrainer(t testing.TB, voters, nodes int, needs, script string) (s *site, names []string) {
	t.Helper()
	s = newSite(t)
	command, _ := python.Trainer(t, s.dir, needs, script)
	s.bootstrap()
	for _, c := range coordinators[1:voters] {
		s.join(c)
	}
	for i := range nodes {
		name := fmt.Sprint("n", i+1)
		write(t, s.path(name+".yaml"), fmt.Sprintf("name: %[1]s\ndir: %[1]s\nhttp: 127.0.0.1:%s\n"+
			"health: 127.0.0.1:%s\ntrainer: {command: [%s, train.py], env: [OMP_NUM_THREADS=1]}\n",
			name, freeport.Port(t), freeport.Port(t), command[0]))
		s.enrol(name)
		names = append(names, name)
	}
	return s, names
}

// plainUnlessSet gives a job without privacy settings plain updates, which any number of nodes and
// every kind of model can have.
func plainUnlessSet(keys string) string {
	if strings.Contains(keys, "privacy:") {
		return keys
	}
	return keys + "\nprivacy: {updates: plain}\n"
}

// submitText submits a job with these keys.
func (s *site) submitText(name, keys string, flags ...string) {
	s.t.Helper()
	write(s.t, s.path(name+".job.yaml"), "name: "+name+"\n"+plainUnlessSet(keys))
	s.choir(append([]string{"job", "submit", name + ".job.yaml"}, flags...)...)
}

// prints checks that a command prints all of the texts.
func (s *site) prints(command string, texts ...string) string {
	s.t.Helper()
	out := s.choir(strings.Fields(command)...)
	for _, text := range texts {
		if !strings.Contains(out, text) {
			s.t.Errorf("choir %s lacks %q:\n%s", command, text, out)
		}
	}
	return out
}

// The plain Python example trains on the nodes' rows, and predicts with each node's own bias. A
// crash costs one attempt.
func TestTrainerOnRows(t *testing.T) {
	tier.Programs.Require(t)
	t.Parallel()
	s, nodes := withTrainer(t, 1, 2, "json", strings.Replace(python.Example(t, "plain.py"),
		"    for epoch in", `    import os
    if (task.node, task.round) == ("n1", 2) and not os.path.exists("crashed"):
        print("out of luck", open("crashed", "w") and "")
        os._exit(7)
    for epoch in`, 1))
	for i, n := range nodes {
		s.generate(n, i+1, 1000)
	}
	job := "schema: shop.yaml\nrounds: 3\n" + strings.Replace(external, "}", ", personal: [bias]}", 1)
	s.submitText("mine", job)
	s.prints("job watch mine", "AUC", "release 1")
	s.prints("node status --config n1.yaml", "the trainer runs as the node's user",
		"trainer of node n1 in round 2: the process exited: exit status 7", "out of luck")
	s.exact("mine")
	answer := func(node string) string {
		s.serves(node, "mine", 1)
		out := s.prints("predict mine "+session+" --config "+node+".yaml -o json", "probability")
		return firstOutput(t, out)
	}
	before := answer("n1")
	s.procs["n1"].kill()
	s.again("n1")
	s.ready("n1")
	if again, other := answer("n1"), answer("n2"); again != before || other == before {
		t.Errorf("n1 says %q, after a restart %q; n2 says %q", before, again, other)
	}
	var keys, values []string
	for input := range strings.FieldsSeq(session) {
		key, value, _ := strings.Cut(input, "=")
		keys, values = append(keys, key), append(values, value)
	}
	file := strings.Join(keys, ",") + "\n" + strings.Join(values, ",") + "\n"
	if err := os.WriteFile(s.path("asked.csv"), []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	s.prints("predict mine asked.csv --config n1.yaml", ","+before+",")
	s.submitText("more", job+"model: mine\nstart: mine\n")
	s.prints("job watch more", "release 2")
	s.choir("model", "rollback", "mine", "--to", "1")
	s.serves("n2", "mine", 3)
	s.refuses("the trainer saved no graph", "model", "export", "mine", "--to", "mine.onnx")
}

// Clients with Flower's methods train on their own data. Their release can be pulled.
func TestTrainerOfFlower(t *testing.T) {
	tier.Python.Require(t)
	t.Parallel()
	s, _ := withTrainer(t, 1, 2, "numpy", python.Example(t, "flower.py"))
	s.submitText("points", external+"rounds: 3\n")
	out := s.prints("job watch points", "release 1")
	if !regexp.MustCompile(`points: accuracy 0\.[89]`).MatchString(out) {
		t.Errorf("the accuracy is below .8:\n%s", out)
	}
	s.choir("model", "export", "points", "--to", "points.safetensors")
	s.exact("points")
}

// unitKey returns the value of a key in a shipped systemd unit.
func unitKey(t *testing.T, unit, key string) string {
	t.Helper()
	m := regexp.MustCompile(`(?m)^` + key + `=(.*)$`).FindStringSubmatch(
		read(t, filepath.Join("..", "deploy", "systemd", unit)))
	if m == nil {
		t.Fatalf("%s has no %s", unit, key)
	}
	return m[1]
}

const nosy = `
import choir, errno, os, socket
@choir.trainer
def train(model, rows, task):
    for attempt in (lambda: os.listdir("state/keys"), lambda: os.listdir("state/spool"),
                    lambda: socket.socket(socket.AF_UNIX).connect("state/node.sock"),
                    lambda: os.listdir("cache")):
        try:
            attempt()
            raise SystemExit("got in")
        except OSError as e:
            assert e.errno == errno.EACCES, e
    model["w"][0] += 1
    return 1
choir.serve({"w": [0]})
`

// With the users, modes and variables of the shipped units, a trainer can train but gets EACCES for
// the node's keys, spool and control socket. systemd's own socket activation tool starts the
// trainer.
func TestTrainerUnderUnits(t *testing.T) {
	tier.Deploy.Require(t)
	t.Parallel()
	activate, err := exec.LookPath("systemd-socket-activate")
	if err != nil || os.Getuid() != 0 {
		tier.Unsupported(t, "needs root, and systemd-socket-activate")
	}
	const node, trainer = "choir-node.service", "choir-trainer@.service"
	s, _ := withTrainer(t, 1, 0, "json", nosy)
	ids := map[string]int{"choir-node": 61001, "choir-trainer": 61002}
	own, other := ids[unitKey(t, node, "User")], ids[unitKey(t, trainer, "User")]
	as := func(id int) syscall.SysProcAttr {
		return syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(id), Gid: uint32(id)}}
	}
	probe := exec.Command(python.With(t, "json"), "-V")
	probe.SysProcAttr = new(as(other))
	if err := probe.Run(); err != nil {
		tier.Unsupported(t, "needs a Python that other users may run: %v", err)
	}
	dir := strings.TrimSpace(must(t, "/", "mktemp", "-d", "-p", "/tmp")) // accessible to other users
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	s.choir("token", "create", "--out", "token")
	write(t, s.path("n1.yaml"),
		fmt.Sprintf("name: n1\ndir: %s/state\nhttp: \"\"\ntrainer: {socket: run/s}\n", dir))
	write(t, s.path("command.yaml"), "trainer: {command: [python3]}\n")
	must(t, s.dir, "sh", "-ec", fmt.Sprintf(`chmod 755 $0; install train.py choir.py n1.yaml %s $0
		install -o %[2]d -m 600 token $0; install -d -o %[2]d -m %s $0/state
		install -d -o %[2]d -m %[4]s $0/cache; install -d -o %d $0/run`, choir, own,
		unitKey(t, node, "StateDirectoryMode"), unitKey(t, node, "CacheDirectoryMode"), other), dir)
	_, launch, _ := strings.Cut(unitKey(t, trainer, "ExecStart"), " -c ")
	launch = strings.NewReplacer(`"`, "", `\n`, "\n", "/etc/choir", dir).Replace(launch)
	spawnAs(t, "trainer", dir, nil, as(other), activate, "--accept", "-l", dir+"/run/s", "-E",
		unitKey(t, trainer, "Environment"), python.With(t, "json"), "-c", launch)
	eventually(t, tier.Timeout, "the socket is there", func() error {
		return os.Chown(dir+"/run/s", ids[unitKey(t, "choir-trainer.socket", "SocketUser")], -1)
	})
	env := strings.Fields("HOME=" + dir + "/state " + strings.ReplaceAll(unitKey(t, node,
		"Environment"),
		"/var/cache/"+unitKey(t, node, "CacheDirectory"), dir+"/cache"))
	spawnAs(t, "n1", dir, env, as(own), "sh", "-c",
		"umask "+unitKey(t, node, "UMask")+"; exec ./choir node --join-file token --config n1.yaml")
	s.submitText("nosy", external+"rounds: 1\nminimum_cohort: 1\npublish: none\n")
	s.ended("nosy", tier.Timeout)
	s.prints("node status --config n1.yaml", "runs as user "+strconv.Itoa(other))
	if _, errs, _ := run(s.dir, env, "", choir, "node", "--config",
		"command.yaml"); !strings.Contains(errs,
		unitKey(t, "choir-trainer.socket", "ListenStream")) {
		t.Errorf("a command under the unit: %s", errs)
	}
	for _, unit := range []string{trainer, "choir-trainer.socket"} {
		must(t, filepath.Join("..", "deploy", "systemd"), "systemd-analyze", "verify", "--man=no",
			"./"+unit)
	}
}

// A trainer that hangs costs its node one round, however long the job's duration.
func TestHangEndsWithItsRound(t *testing.T) {
	tier.Costly.Require(t)
	t.Parallel()
	s, nodes := withTrainer(t, 1, 3, "json", strings.Replace(python.Example(t, "plain.py"),
		"    for epoch in", `    import signal
    if (task.node, task.round) == ("n3", 2):
        signal.pause()
    for epoch in`, 1))
	for i, n := range nodes {
		s.generate(n, i+1, 100)
	}
	keys := external + "schema: shop.yaml\npublish: none\nduration: 1h\n"
	s.submitText("hangs", keys+"rounds: 2\n")
	s.ended("hangs", tier.Timeout)
	s.submitText("next", keys+"rounds: 1\nminimum_cohort: 3\n")
	s.ended("next", tier.Timeout)
	s.prints("node status --config n3.yaml", "the round ended before this node finished")
}

// firstOutput returns the first number in a prediction in JSON, which has the full precision.
func firstOutput(t *testing.T, prediction string) string {
	t.Helper()
	match := regexp.MustCompile(`"data":\[([^],]+)`).FindStringSubmatch(prediction)
	if match == nil {
		t.Fatalf("no output in %s", prediction)
	}
	return match[1]
}
