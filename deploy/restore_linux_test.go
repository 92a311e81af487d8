package deploy

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/suite"
)

// kubelet runs the chart's pods as processes in the image, each with the arguments, variables, user
// and mounts of its template.
type kubelet struct {
	t      *testing.T
	img    *image
	claims string       // has a directory for each volume claim
	nodes  []*container // the hosts of the StatefulSet's pods
	jobs   *container   // the host of the other pods
}

func newKubelet(t *testing.T) *kubelet {
	k := &kubelet{t: t, img: newImage(t), claims: t.TempDir()}
	for i := range 3 {
		k.nodes = append(k.nodes, newContainer(t, k.img, i+1, "172.17.0.2"))
		shell(t, "echo 10.0.0.%d fastpaca-%d.fastpaca-peers fastpaca-peers fastpaca >>%s/etc/hosts", i+1, i, k.img.root)
	}
	k.jobs = newContainer(t, k.img, 4, "172.17.0.2")
	return k
}

// volume returns the directory behind a pod's volume.
func (k *kubelet) volume(podName string, spec, name any) string {
	// A volume that the pod does not list comes from the StatefulSet's volumeClaimTemplates.
	claim := fmt.Sprint(name, "-", podName)
	for _, v := range at(spec, "volumes").([]any) {
		if at(v, "name") != name {
			continue
		}
		if at(v, "emptyDir") != nil {
			return k.t.TempDir()
		}
		claim = at(v, "persistentVolumeClaim", "claimName").(string)
	}
	return filepath.Join(k.claims, claim)
}

// podVariables returns the environment of a container. The value of a secret follows from its key.
func podVariables(podName string, container any) []string {
	var env []string
	list, _ := at(container, "env").([]any)
	for _, e := range list {
		value, _ := at(e, "value").(string)
		if key, ok := at(e, "valueFrom", "secretKeyRef", "key").(string); ok {
			if key == "cluster-secret-previous" || key == "retired-secrets" {
				continue // only a rotation adds these
			}
			value = strings.Repeat(key, 6)
		}
		env = append(env, fmt.Sprint(at(e, "name"), "=", strings.ReplaceAll(value, "$(POD_NAME)", podName)))
	}
	return env
}

// command returns the process of a pod. With args, it stands for `kubectl exec POD -- /fastpaca ARGS`.
func (k *kubelet) command(host *container, podName string, pod any, args ...string) *exec.Cmd {
	spec, root := at(pod, "spec"), k.img.root
	container, security := at(spec, "containers", 0), at(spec, "securityContext")
	want(k.t, container, true, "securityContext", "readOnlyRootFilesystem")
	script := fmt.Sprintf("mount --bind -o ro %[1]s %[1]s; mount -t proc proc %[1]s/proc\n", root)
	for _, mount := range at(container, "volumeMounts").([]any) {
		from, to := k.volume(podName, spec, at(mount, "name")), root+at(mount, "mountPath").(string)
		shell(k.t, "install -d -g %d -m 2770 %s; mkdir -p %s", at(security, "fsGroup"), from, to)
		mode := "rw"
		if at(mount, "readOnly") == true {
			mode = "ro"
		}
		script += fmt.Sprintf("mount --bind -o %s %s %s\n", mode, from, to)
	}
	script += fmt.Sprintf(`exec chroot --userspec=%d:%d %s "$@"`, at(security, "runAsUser"), at(security, "runAsGroup"), root)
	if own, ok := at(container, "args").([]any); ok && args == nil {
		for _, arg := range own {
			args = append(args, arg.(string))
		}
	}
	if args == nil {
		args = k.img.cmd
	}
	cmd := exec.Command("ip", slices.Concat([]string{"netns", "exec", host.name, "sh", "-ec", script, "sh"}, k.img.entrypoint, args)...)
	cmd.Env = slices.Concat([]string{"PATH=" + os.Getenv("PATH")}, k.img.env, podVariables(podName, container))
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// inNode is command for the StatefulSet's pod number i.
func (k *kubelet) inNode(i int, pod any, args ...string) *exec.Cmd {
	return k.command(k.nodes[i], fmt.Sprint("fastpaca-", i), pod, args...)
}

// startNodes starts the StatefulSet's pods, the first one last, and waits until all are ready.
func (k *kubelet) startNodes(pod any) {
	for i, host := range slices.Backward(k.nodes) {
		log, err := os.Create(host.log)
		require.NoError(k.t, err)
		host.server = k.inNode(i, pod)
		host.server.Stderr = log
		require.NoError(k.t, host.server.Start())
		require.NoError(k.t, log.Close())
	}
	for _, host := range k.nodes {
		host.await(k.img.health)
	}
}

// output runs cmd, which must succeed, and returns its standard output.
func output(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "%v\n%s%s", cmd.Args, out, &stderr)
	return string(out)
}

// TestChartRestoresABackup follows docs/kubernetes.md: install, back up, delete the volumes, restore.
func TestChartRestoresABackup(t *testing.T) {
	suite.Need(t, suite.Packages)
	if !inNamespaces(t) {
		return
	}
	// The user is not the image's, as on OpenShift.
	const values = `
backup: {enabled: true, claim: backups}
podSecurityContext: {runAsUser: 1000680000, runAsGroup: 1000680000, fsGroup: 1000680000}
`
	k := newKubelet(t)
	pods := podTemplates(objects(t, render(t, values)))
	node := pods["node"]
	k.startNodes(node)

	// A table of this size goes through the temporary directory.
	const messages, contexts = 200, 40
	var table strings.Builder
	table.WriteString("conversation_id,role,content\n")
	for i := range messages {
		fmt.Fprintf(&table, "chat-%d,user,message %d:%s\n", i%contexts, i, strings.Repeat(" word", 2200))
	}
	load := k.inNode(0, node, "import", "-")
	load.Stdin = strings.NewReader(table.String())
	output(t, load)
	t.Log(output(t, k.command(k.jobs, "fastpaca-backup", pods["backup"])))

	for _, host := range k.nodes {
		host.kill()
	}
	restoring := objects(t, render(t, values+"restore: {enabled: true}"))
	want(t, restoring["StatefulSet/fastpaca"], 0, "spec", "replicas")
	want(t, restoring["PersistentVolumeClaim/data-fastpaca-0"], "keep", "metadata", "annotations", "helm.sh/resource-policy")
	job := podTemplates(restoring)["restore"]
	out, err := k.command(k.jobs, "fastpaca-restore", job).CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(out), "a restore never overwrites data")

	shell(t, "rm -r %s/data-fastpaca-*", k.claims)
	t.Log(output(t, k.command(k.jobs, "fastpaca-restore", job)))
	k.startNodes(node)
	t.Log(output(t, k.inNode(0, node, "promote")))
	t.Log(output(t, k.inNode(0, node, "status")))
	for i := range k.nodes {
		exported := output(t, k.inNode(i, node, "export"))
		for m := range messages {
			require.Equal(t, 1, strings.Count(exported, fmt.Sprintf(`"message %d:`, m)), "message %d on node %d", m, i)
		}
	}

	// The nodes are one store, which no longer depends on the restored volume.
	output(t, k.inNode(0, node, "append", "chat-0", question))
	k.nodes[0].kill()
	require.Contains(t, output(t, k.inNode(2, node, "export")), question)
}
