// The oracle evaluates documents with the scheduler of the Kubernetes version that it is built with.
//
// It reads one JSON document per line, and writes each again, with its manifests as the API server would store them and
// with "expect". A document with "events" asks for queueing hints, any other one is a scenario with pods to schedule.
// Documents that cannot be evaluated are left out, and named on standard error ("FAIL name: reason").
//
// Feature gates hold for a whole process. The variable GATES sets them (A=true,B=false), and must agree with the "gates"
// of each document.
//
// What changed in Kubernetes' Go API in 1.NN is in the pair before1NN.go and since1NN.go. A build has the tags since1NN
// of its own version and of all older ones.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"sync/atomic"

	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/component-base/featuregate"
	"k8s.io/component-base/version"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/scheduler/metrics"
)

// document is a scenario (objects, pods) or a question about hints (objects, pod, events).
type document struct {
	Name    string            `json:"name"`
	Group   string            `json:"group"`
	Version string            `json:"version"`
	Config  json.RawMessage   `json:"config,omitempty"`
	Gates   map[string]bool   `json:"gates,omitempty"`
	Objects []json.RawMessage `json:"objects"`
	Pods    []json.RawMessage `json:"pods,omitempty"`
	Pod     json.RawMessage   `json:"pod,omitempty"`
	Events  []change          `json:"events,omitempty"`
	Expect  json.RawMessage   `json:"expect"`
}

// change is one change of an object in a question about hints.
type change struct {
	Resource string          `json:"resource"`
	Op       string          `json:"op"`
	Old      json.RawMessage `json:"old,omitempty"`
	New      json.RawMessage `json:"new,omitempty"`
}

var (
	follow = flag.Bool("follow", false, "place pods where the expectations in the documents have them, to compare versions")
	hints  = flag.Bool("hints", false, "answer questions about hints, for which all gates keep their defaults")
)

// gatesOff are off in scenarios. They skip nodes or act in the background, so an attempt would not show its whole outcome.
var gatesOff = []featuregate.Feature{"OpportunisticBatching", "SchedulerAsyncPreemption", "SchedulerAsyncAPICalls"}

func main() {
	flag.Parse()
	if err := run(os.Stdin, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(in io.Reader, out io.Writer) error {
	quiet()
	tellCrashes()
	if err := setGates(os.Getenv("GATES")); err != nil {
		return fmt.Errorf("GATES: %w", err)
	}
	metrics.Register()
	reader := bufio.NewReader(in)
	for {
		line, readErr := reader.ReadBytes('\n')
		if len(line) > 1 {
			var doc document
			if err := answer(line, &doc); err != nil {
				fmt.Fprintf(os.Stderr, "FAIL %s: %v\n", doc.Name, err)
			} else if err := json.NewEncoder(out).Encode(doc); err != nil {
				return err
			}
		}
		if errors.Is(readErr, io.EOF) {
			return nil
		}
		if readErr != nil {
			return readErr
		}
	}
}

func setGates(text string) error {
	gates := utilfeature.DefaultMutableFeatureGate
	for _, name := range gatesOff {
		if _, known := gates.GetAll()[name]; known && !*hints {
			text = fmt.Sprintf("%s=false,%s", name, text)
		}
	}
	return gates.Set(text)
}

// checkGates fails unless the gates of the process are those that a document asks for.
func checkGates(wanted map[string]bool) error {
	gates := utilfeature.DefaultMutableFeatureGate
	for name, on := range wanted {
		if _, known := gates.GetAll()[featuregate.Feature(name)]; !known || gates.Enabled(featuregate.Feature(name)) != on {
			return fmt.Errorf("it needs GATES=%s=%v", name, on)
		}
	}
	return nil
}

// quiet keeps the log of the scheduler off standard error.
func quiet() {
	flags := flag.NewFlagSet("klog", flag.ContinueOnError)
	klog.InitFlags(flags)
	for name, value := range map[string]string{"logtostderr": "false", "alsologtostderr": "false", "stderrthreshold": "FATAL"} {
		if err := flags.Set(name, value); err != nil {
			panic(err)
		}
	}
	klog.SetOutput(io.Discard)
}

type crashKey struct{}

// tellCrashes keeps the program alive when the scheduler breaks off in a goroutine, and leaves what happened in the context.
func tellCrashes() {
	utilruntime.ReallyCrash = false
	utilruntime.PanicHandlers = []func(context.Context, any){func(ctx context.Context, problem any) {
		if crash, ok := ctx.Value(crashKey{}).(*atomic.Value); ok {
			crash.Store(fmt.Sprint(problem))
		} else {
			fmt.Fprintf(os.Stderr, "panic in an unknown document: %v\n", problem)
		}
	}}
}

// answer reads one line into doc, and fills in what the scheduler says.
func answer(line []byte, doc *document) (err error) {
	var crash atomic.Value
	defer func() {
		if problem := recover(); problem != nil {
			crash.Store(fmt.Sprint(problem))
		}
		if problem := crash.Load(); problem != nil {
			err = fmt.Errorf("the scheduler breaks off: %v", problem)
		}
	}()
	ctx := context.WithValue(klog.NewContext(context.Background(), klog.Background()), crashKey{}, &crash)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := json.Unmarshal(line, doc); err != nil {
		return err
	}
	if err := checkGates(doc.Gates); err != nil {
		return err
	}
	doc.Version = version.Get().Major + "." + version.Get().Minor
	if *hints != (doc.Events != nil) {
		return errors.New("questions about hints need -hints, and scenarios must not have it")
	}
	if *hints {
		return answerHints(ctx, doc)
	}
	return answerScenario(ctx, doc)
}
