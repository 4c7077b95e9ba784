// Command numa-scores asks scheduler-plugins' NodeResourceTopologyMatch for scores.
//
// It reads cases as lines of JSON. For each, it writes the scores of the four strategies, and the fingerprint of some pods.
package main

import (
	"context"
	"encoding/json"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"

	"github.com/k8stopologyawareschedwg/podfingerprint"
	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
	"sigs.k8s.io/scheduler-plugins/apis/config"
	"sigs.k8s.io/scheduler-plugins/pkg/noderesourcetopology"
)

type question struct {
	Report     json.RawMessage
	Pod        *v1.Pod
	Strategies []config.ScoringStrategy
	Names      [][2]string
}

// server stands for the API server, without a socket. It has one report.
type server struct {
	fwk.Handle
	report []byte
}

func (s *server) KubeConfig() *rest.Config {
	return &rest.Config{Host: "http://127.0.0.1", Transport: s, QPS: -1}
}

func (s *server) RoundTrip(request *http.Request) (*http.Response, error) {
	answer := httptest.NewRecorder()
	answer.Header().Set("Content-Type", "application/json")
	switch path := request.URL.Path; {
	case strings.Contains(path, "/noderesourcetopologies/"):
		answer.Write(s.report)
	case strings.HasSuffix(path, "/v1alpha2"):
		answer.WriteString(`{"resources": [{"name": "noderesourcetopologies", "kind": "NodeResourceTopology"}]}`)
	default:
		answer.WriteString(`{}`)
	}
	return answer.Result(), nil
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	ctx := context.Background()
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var q question
		err := in.Decode(&q)
		if err == io.EOF {
			return
		}
		must(0, err)
		node := framework.NewNodeInfo()
		object := &v1.Node{}
		object.Name = "n1"
		node.SetNode(object)
		var scores []int64
		for _, strategy := range q.Strategies {
			// Without a mode, the plugin logs a line each time.
			args := &config.NodeResourceTopologyMatchArgs{ScoringStrategy: strategy, PreemptionMode: new(config.PreemptionDisabled)}
			plugin := must(noderesourcetopology.New(ctx, args, &server{report: q.Report}))
			score, status := plugin.(fwk.ScorePlugin).Score(ctx, framework.NewCycleState(), q.Pod, node)
			scores = append(scores, must(score, status.AsError()))
		}
		fingerprint := podfingerprint.NewFingerprint(len(q.Names))
		for _, each := range q.Names {
			must(0, fingerprint.Add(each[0], each[1]))
		}
		must(0, out.Encode([]any{scores, fingerprint.Sign()}))
	}
}
