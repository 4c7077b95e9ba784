// Command kubelet-verdicts asks the kubelet's topology manager whether it admits pods.
//
// It reads cases as lines of JSON, and writes 1 or 0 for each. The topology manager and the static policies for CPU
// and memory are the kubelet's own. Its device manager needs plugins on sockets, so a stand-in gives its hints.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"os"
	"slices"

	"github.com/go-logr/logr"
	cadvisor "github.com/google/cadvisor/lib/model"
	v1 "k8s.io/api/core/v1"
	resourcehelper "k8s.io/component-helpers/resource"
	"k8s.io/klog/v2"
	"k8s.io/kubernetes/pkg/kubelet/cm/cpumanager"
	cpustate "k8s.io/kubernetes/pkg/kubelet/cm/cpumanager/state"
	"k8s.io/kubernetes/pkg/kubelet/cm/cpumanager/topology"
	"k8s.io/kubernetes/pkg/kubelet/cm/memorymanager"
	memorystate "k8s.io/kubernetes/pkg/kubelet/cm/memorymanager/state"
	tm "k8s.io/kubernetes/pkg/kubelet/cm/topologymanager"
	"k8s.io/kubernetes/pkg/kubelet/cm/topologymanager/bitmask"
	"k8s.io/kubernetes/pkg/kubelet/lifecycle"
	"k8s.io/utils/cpuset"
)

type hints = map[string][]tm.TopologyHint

// question has, for each resource and zone, the capacity and the free amount. Memory is in GiB.
type question struct {
	Policy, Scope string
	Zones         map[string][][2]int
	Pod           *v1.Pod
}

var quiet = logr.Discard()

type cpus struct {
	policy cpumanager.Policy
	state  cpustate.State
}

func (c cpus) GetTopologyHints(_ klog.Logger, pod *v1.Pod, container *v1.Container, op lifecycle.Operation) hints {
	return c.policy.GetTopologyHints(quiet, c.state, pod, container, op)
}

func (c cpus) GetPodTopologyHints(_ klog.Logger, pod *v1.Pod, op lifecycle.Operation) hints {
	return c.policy.GetPodTopologyHints(quiet, c.state, pod, op)
}

func (c cpus) AllocatePod(_ klog.Logger, pod *v1.Pod, op lifecycle.Operation) error {
	return c.policy.AllocatePod(quiet, c.state, pod, op)
}

func (c cpus) Allocate(_ context.Context, pod *v1.Pod, container *v1.Container, op lifecycle.Operation) error {
	return c.policy.Allocate(quiet, c.state, pod, container, op)
}

type memory struct {
	policy memorymanager.Policy
	state  memorystate.State
}

func (m memory) GetTopologyHints(_ klog.Logger, pod *v1.Pod, container *v1.Container, op lifecycle.Operation) hints {
	return m.policy.GetTopologyHints(quiet, m.state, pod, container, op)
}

func (m memory) GetPodTopologyHints(_ klog.Logger, pod *v1.Pod, op lifecycle.Operation) hints {
	return m.policy.GetPodTopologyHints(quiet, m.state, pod, op)
}

func (m memory) AllocatePod(_ klog.Logger, pod *v1.Pod, op lifecycle.Operation) error {
	return m.policy.AllocatePod(quiet, m.state, pod, op)
}

func (m memory) Allocate(ctx context.Context, pod *v1.Pod, container *v1.Container, op lifecycle.Operation) error {
	return m.policy.Allocate(ctx, m.state, pod, container, op)
}

// devices stands for the device manager, with one resource. Lent devices are those of an init container.
type devices struct {
	name             string
	store            tm.Store
	size, free, lent []int
}

func sumIn(mask bitmask.BitMask, amounts []int) (sum int) {
	for _, zone := range mask.GetBits() {
		sum += amounts[zone]
	}
	return sum
}

func (d devices) hintsFor(asked v1.ResourceList) hints {
	amount := asked[v1.ResourceName(d.name)]
	count := int(amount.Value())
	if count == 0 {
		return nil
	}
	var zones []int
	for zone := range d.size {
		zones = append(zones, zone)
	}
	all := must(bitmask.NewBitMask(zones...))
	fewest := len(zones)
	bitmask.IterateBitMasks(zones, func(mask bitmask.BitMask) {
		if sumIn(mask, d.size) >= count {
			fewest = min(fewest, mask.Count())
		}
	})
	found := []tm.TopologyHint{}
	bitmask.IterateBitMasks(zones, func(mask bitmask.BitMask) {
		if lent := sumIn(mask, d.lent); lent == sumIn(all, d.lent) && lent+sumIn(mask, d.free) >= count {
			found = append(found, tm.TopologyHint{NUMANodeAffinity: mask, Preferred: mask.Count() == fewest})
		}
	})
	return hints{d.name: found}
}

func (d devices) GetTopologyHints(_ klog.Logger, _ *v1.Pod, container *v1.Container, _ lifecycle.Operation) hints {
	return d.hintsFor(container.Resources.Limits)
}

func (d devices) GetPodTopologyHints(_ klog.Logger, pod *v1.Pod, _ lifecycle.Operation) hints {
	return d.hintsFor(resourcehelper.PodLimits(pod, resourcehelper.PodResourcesOptions{ExcludeOverhead: true}))
}

func (d devices) AllocatePod(klog.Logger, *v1.Pod, lifecycle.Operation) error { return nil }

func (d devices) Allocate(_ context.Context, pod *v1.Pod, container *v1.Container, _ lifecycle.Operation) error {
	amount := container.Resources.Limits[v1.ResourceName(d.name)]
	missing := int(amount.Value())
	mask := d.store.GetAffinity(quiet, string(pod.UID), container.Name).NUMANodeAffinity
	got := make([]int, len(d.size))
	for _, pool := range [][]int{d.lent, d.free} {
		for zone := range pool {
			if mask == nil || mask.IsSet(zone) {
				count := min(missing, pool[zone])
				pool[zone] -= count
				got[zone] += count
				missing -= count
			}
		}
	}
	if missing > 0 {
		return fmt.Errorf("%d of %s are missing", missing, d.name)
	}
	isIt := func(each v1.Container) bool { return each.Name == container.Name }
	if container.RestartPolicy == nil && slices.ContainsFunc(pod.Spec.InitContainers, isIt) {
		for zone, count := range got {
			d.lent[zone] += count
		}
	}
	return nil
}

// admits builds a machine with one socket for each zone. CPUs and memory that are not free count as reserved.
func admits(q question) bool {
	machine := &cadvisor.MachineInfo{NumSockets: len(q.Zones["cpu"])}
	var busy []int
	reserved := map[int]map[v1.ResourceName]uint64{}
	for zone, amounts := range q.Zones["cpu"] {
		node := cadvisor.Node{Id: zone}
		for index := range amounts[0] {
			id := machine.NumCores
			machine.NumCores++
			node.Cores = append(node.Cores, cadvisor.Core{Id: id, SocketID: zone, Threads: []int{id}})
			if index >= amounts[1] {
				busy = append(busy, id)
			}
		}
		if gib, found := q.Zones["memory"]; found {
			node.Memory = uint64(gib[zone][0]) << 30
			reserved[zone] = map[v1.ResourceName]uint64{v1.ResourceMemory: uint64(gib[zone][0]-gib[zone][1]) << 30}
		}
		machine.Topology = append(machine.Topology, node)
	}
	manager := must(tm.NewManager(quiet, machine.Topology, q.Policy, q.Scope, nil))
	for name, zones := range q.Zones {
		switch name {
		case "cpu":
			layout := must(topology.Discover(quiet, machine))
			policy := must(cpumanager.NewStaticPolicy(quiet, layout, len(busy), cpuset.New(busy...), manager, nil))
			state := cpustate.NewMemoryState(quiet)
			must(0, policy.Start(quiet, state))
			manager.AddHintProvider(quiet, cpus{policy, state})
		case "memory":
			policy := must(memorymanager.NewPolicyStatic(quiet, machine, reserved, manager))
			state := memorystate.NewMemoryState(quiet)
			must(0, policy.Start(quiet, state))
			manager.AddHintProvider(quiet, memory{policy, state})
		default:
			provider := devices{name: name, store: manager, lent: make([]int, len(zones))}
			for _, amounts := range zones {
				provider.size = append(provider.size, amounts[0])
				provider.free = append(provider.free, amounts[1])
			}
			manager.AddHintProvider(quiet, provider)
		}
	}
	attributes := &lifecycle.PodAdmitAttributes{Pod: q.Pod, Operation: lifecycle.AddOperation}
	return manager.Admit(klog.NewContext(context.Background(), quiet), attributes).Admit
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	klog.SetLogger(quiet)
	in := json.NewDecoder(os.Stdin)
	for {
		var q question
		err := in.Decode(&q)
		if err == io.EOF {
			return
		}
		must(0, err)
		if admits(q) {
			fmt.Println(1)
		} else {
			fmt.Println(0)
		}
	}
}
