package conformance;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.Launcher;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.TestPlan;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/** Writes the name and the selector of each test method of the classes in one file to another. A class without any is an error. */
public final class Lister {
    private Lister() {}

    public static void main(String[] arguments) throws IOException {
        Launcher launcher = LauncherFactory.create();
        List<String> methods = new ArrayList<>();
        for (String line : Files.readAllLines(Path.of(arguments[0]))) {
            if (!line.isBlank() && !line.startsWith("#")) {
                methods.addAll(methodsOf(launcher, line));
            }
        }
        Files.write(Path.of(arguments[1]), methods);
    }

    private static List<String> methodsOf(Launcher launcher, String type) {
        var request = LauncherDiscoveryRequestBuilder.request().selectors(DiscoverySelectors.selectClass(type)).build();
        TestPlan plan = launcher.discover(request);
        List<String> methods = new ArrayList<>();
        for (TestIdentifier root : plan.getRoots()) {
            for (TestIdentifier test : plan.getDescendants(root)) {
                if (test.getSource().orElse(null) instanceof MethodSource method) {
                    String name = type.substring(type.lastIndexOf('.') + 1) + "#" + method.getMethodName();
                    String parameters = method.getMethodParameterTypes();
                    methods.add("%s\t%s#%s(%s)".formatted(name, method.getClassName(), method.getMethodName(), parameters));
                }
            }
        }
        if (methods.isEmpty()) {
            throw new IllegalStateException(type + " has no tests");
        }
        return methods.stream().sorted().toList();
    }
}
