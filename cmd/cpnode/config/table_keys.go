package config

var tableKeys = []Key{
	{"table.store.url", false, func(c *Config) value { return text(&c.Tables.StoreURL, "URL") },
		"Where the files of Iceberg tables lie, in the form of object.store.url; empty is the folder cpnode-archive/tables in the object " +
			"store. On the same service it shares the endpoint and the credentials. Use the same value on all nodes and brokers."},
	{"table.schema.registry.client.file", false, func(c *Config) value { return path(&c.Tables.RegistryClientFile) },
		"A client.properties file with schema.registry.url and a login, if the schemas of tables are in another registry than the " +
			"cluster's. Use the same on all brokers."},
}
