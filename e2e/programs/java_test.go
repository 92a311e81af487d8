package programs

import (
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/stretchr/testify/require"
)

// java returns the command line of the driver in a directory. Pairs of a marker and its code complete the source.
func (r *run) java(dir string, recipes ...string) []string {
	source, err := os.ReadFile(dir + "/Driver.java")
	require.NoError(r.t, err)

	args := []string{"java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", r.classPath(dir)}
	// Java ignores HTTP_PROXY. Its own proxy settings exempt loopback.
	for _, scheme := range []string{"http", "https"} {
		args = append(args, fmt.Sprintf("-D%s.proxyHost=%s", scheme, r.proxy.Addr()), fmt.Sprintf("-D%s.proxyPort=%d", scheme, r.proxy.Port()))
	}
	return append(args, r.write("Driver.java", strings.NewReplacer(recipes...).Replace(string(source))))
}

// classPath returns the libraries of a driver. Maven resolves them again only after pom.xml has changed.
func (r *run) classPath(dir string) string {
	pom, err := os.ReadFile(dir + "/pom.xml")
	require.NoError(r.t, err)
	file, err := filepath.Abs(fmt.Sprintf("../../bin/programs/%s-%08x", dir, crc32.ChecksumIEEE(pom)))
	require.NoError(r.t, err)
	if _, err := os.Stat(file); err != nil {
		out, err := exec.Command("mvn", "-q", "-B", "-f", dir+"/pom.xml", "dependency:build-classpath", "-Dmdep.outputFile="+file).CombinedOutput()
		require.NoError(r.t, err, "the test needs Java 25 and Maven: %s", out)
	}
	jars, err := os.ReadFile(file)
	require.NoError(r.t, err)
	return string(jars)
}

func springAI(r *run) []string {
	return r.java("spring-ai", "// RECIPE", r.recipe("Spring AI", "java"))
}

func langChain4j(r *run) []string {
	recipe := r.recipe("LangChain4j", "java")
	streaming := r.replace(recipe, "var model = OpenAiChatModel", "var streamingModel = OpenAiStreamingChatModel")
	return r.java("langchain4j", "// RECIPE", recipe, "// STREAMING RECIPE", streaming)
}
