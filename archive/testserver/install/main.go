// Command install builds the S3 server of the tests ahead of its first use, and prints its path.
package main

import (
	"fmt"
	"log"

	"github.com/fastpaca/context-store/archive/testserver"
)

func main() {
	path, err := testserver.InstallS3()
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(path)
}
