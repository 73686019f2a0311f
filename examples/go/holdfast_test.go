package orders

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"os/exec"
	"testing"
)

// The exit codes of "holdfast audit". Any other means that the audit was inconclusive or did not run.
const auditPassed, auditFailed = 0, 3

type cluster struct {
	t                *testing.T
	BootstrapServers string `json:"bootstrapServers"`
	ControlURL       string `json:"controlUrl"`
}

type input map[string]any

// startCluster starts three nodes for this test. They stop when their stdin closes, which
// also happens if the test process is killed.
func startCluster(t *testing.T, args ...string) *cluster {
	t.Helper()
	c := &cluster{t: t}
	up := exec.Command("holdfast", append([]string{"cluster", "up", "--temporary", "--json"}, args...)...)
	up.Stderr = t.Output()
	stdin, err := up.StdinPipe()
	c.check(err)
	stdout, err := up.StdoutPipe()
	c.check(err)
	c.check(up.Start())
	t.Cleanup(func() { stdin.Close(); up.Wait() })

	events := bufio.NewReader(stdout)
	ready, _ := events.ReadBytes('\n')
	go io.Copy(io.Discard, events)
	if json.Unmarshal(ready, c) != nil || c.ControlURL == "" {
		t.Fatalf("The cluster did not start: %s", ready)
	}
	return c
}

// call runs an operation of the control API, and decodes its result into out unless that is nil.
// GET /openapi.json lists the operations.
func (c *cluster) call(operation string, in input, out any) {
	c.t.Helper()
	body, err := json.Marshal(in)
	c.check(err)
	response, err := http.Post(c.ControlURL+"/v1/"+operation, "application/json", bytes.NewReader(body))
	c.check(err)
	defer response.Body.Close()
	body, err = io.ReadAll(response.Body)
	c.check(err)
	if response.StatusCode != http.StatusOK {
		c.t.Fatalf("%s: %s", operation, body)
	}
	if out != nil {
		c.check(json.Unmarshal(body, out))
	}
}

// scenario aims a sequence of faults at the requests that traffic sends.
func (c *cluster) scenario(name string, traffic func()) {
	c.t.Helper()
	var started struct {
		ID int `json:"id"`
	}
	c.call("start-scenario", input{"name": name}, &started)
	traffic()
	c.call("wait-for-scenario", input{"id": started.ID}, nil)
}

// expectAudit logs the audit's summary, and fails the test unless the audit has this exit code.
func (c *cluster) expectAudit(exitCode int) {
	c.t.Helper()
	audit := exec.Command("holdfast", "audit")
	// The URL has the cluster's token, and every user of the machine can read a process's arguments.
	audit.Env = append(os.Environ(), "HOLDFAST_CONTROL_URL="+c.ControlURL)
	summary, err := audit.CombinedOutput()
	if audit.ProcessState == nil {
		c.t.Fatalf("The audit did not start: %v", err)
	}
	c.t.Logf("%s", summary)
	if actual := audit.ProcessState.ExitCode(); actual != exitCode {
		c.t.Fatalf("The audit exited with %d, not with %d.", actual, exitCode)
	}
}

func (c *cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}
