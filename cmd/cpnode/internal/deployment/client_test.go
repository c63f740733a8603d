package deployment

import (
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/base/properties"
)

func TestClientFilesHaveTheTimeoutsOfTheGuide(t *testing.T) {
	guide, err := os.ReadFile("../../../../docs/guide/connecting.md")
	require.NoError(t, err)
	files, names := tree{}, ClientFiles("", "shop")
	require.NoError(t, addClient(files, t.TempDir(), &topology{}, "shop", []byte("secret")))
	require.NotRegexp(t, `(?m)^enable.idempotence`, string(files[names.Librdkafka]), "idempotence would raise the bill")

	commentedSetting := regexp.MustCompile(`(?m)^#([a-z.]+=)`)
	for library, name := range map[string]string{"Java": names.Java, "librdkafka": names.Librdkafka} {
		written, err := properties.Parse(commentedSetting.ReplaceAll(files[name], []byte("$1")))
		require.NoError(t, err)
		row := regexp.MustCompile(`(?m)^\| ` + library + ` \|.*$`).Find(guide)
		recommended := regexp.MustCompile("`([a-z.]+)=(\\w+)`").FindAllStringSubmatch(string(row), -1)
		require.NotEmpty(t, recommended, library)
		for _, setting := range recommended {
			require.Equal(t, setting[2], written.Get(setting[1]), "%s of %s", setting[1], library)
		}
	}
}
