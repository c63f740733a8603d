package zones

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestZoneOfAClient(t *testing.T) {
	zones, err := Parse(" 10.0.0.0/8 = far,10.1.0.7/16=a, 2001:db8::/32=b,\r\n10.1.2.3/32=c,", "inside:a, OUTSIDE=b")
	require.NoError(t, err)
	for _, c := range []struct{ remote, listener, want string }{
		{"10.9.0.1:1", "", "far"}, {"10.1.0.1:1", "OUTSIDE", "a"}, {"10.1.2.3:1", "", "c"}, {"[::ffff:10.1.0.1]:1", "", "a"},
		{"[2001:db8::1%eth0]:1", "", "b"}, {"192.0.2.1:1", "INSIDE", "a"}, {"192.0.2.1:1", "OTHER", ""}, {"pipe", "OUTSIDE", "b"},
	} {
		require.Equal(t, c.want, zones.Of(c.remote, c.listener), c)
	}
}

func TestInvalidZonesNameTheirField(t *testing.T) {
	for _, subnets := range []string{"10.0.0.0=a", "10.0.0.0/8", "a=10.0.0.0/8", "10.0.0.0/8=a 11.0.0.0/8=b", "10.0.0.0/8=a,10.0.0.1/8=b"} {
		_, err := Parse(subnets, "")
		require.ErrorContains(t, err, "SubnetZones: ", subnets)
	}
	for _, listeners := range []string{"INSIDE", "X:a,x:b", "X:a Y:b"} {
		_, err := Parse("", listeners)
		require.ErrorContains(t, err, "ListenerZones: ", listeners)
	}
}
