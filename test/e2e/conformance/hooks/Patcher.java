package conformance;

import static net.bytebuddy.matcher.ElementMatchers.is;
import static net.bytebuddy.matcher.ElementMatchers.isDeclaredBy;
import static net.bytebuddy.matcher.ElementMatchers.named;

import java.io.File;
import java.io.IOException;
import java.lang.reflect.Method;
import java.util.HashMap;
import java.util.Map;
import net.bytebuddy.ByteBuddy;
import net.bytebuddy.asm.Advice;
import net.bytebuddy.description.type.TypeDescription;
import net.bytebuddy.dynamic.ClassFileLocator;
import net.bytebuddy.dynamic.DynamicType;
import net.bytebuddy.dynamic.scaffold.TypeValidation;
import net.bytebuddy.implementation.MethodDelegation;
import net.bytebuddy.pool.TypePool;
import org.apache.kafka.common.protocol.Message;
import org.apache.kafka.common.requests.AbstractResponse;

/**
 * Writes changed copies of a few of Kafka's classes to a folder, which precedes the jars on the class path: those of the harness
 * that start or inspect brokers, and the three that encode requests and decode responses. No test method is changed.
 */
public final class Patcher {
    private final ClassFileLocator locator = ClassFileLocator.ForClassLoader.ofSystemLoader();
    private final TypePool pool = TypePool.Default.of(locator);
    private final Map<String, DynamicType.Builder<?>> builders = new HashMap<>();

    private Patcher() {}

    public static void main(String[] arguments) throws IOException {
        Patcher patcher = new Patcher();
        patcher.replace(HarnessHooks.class);
        for (Class<?> hooks : Release.HOOKS) {
            patcher.replace(hooks);
        }
        patcher.advise("org.apache.kafka.common.protocol.SendBuilder", "buildRequestSend", OnSend.class);
        patcher.advise("org.apache.kafka.common.requests.RequestUtils", "serialize", OnSerialize.class);
        patcher.advise("org.apache.kafka.common.requests.AbstractResponse", "parseResponse", OnParse.class);
        for (DynamicType.Builder<?> builder : patcher.builders.values()) {
            builder.make(patcher.pool).saveIn(new File(arguments[0]));
        }
    }

    private void replace(Class<?> hooks) {
        for (Method hook : hooks.getDeclaredMethods()) {
            Replaces replaces = hook.getAnnotation(Replaces.class);
            if (replaces != null) {
                builders.put(replaces.value(), builder(replaces.value(), hook.getName())
                    .method(named(hook.getName()).and(isDeclaredBy(named(replaces.value()))))
                    .intercept(MethodDelegation.withDefaultConfiguration().filter(is(hook)).to(hooks)));
            }
        }
    }

    private void advise(String type, String method, Class<?> advice) {
        builders.put(type, builder(type, method).visit(Advice.to(advice).on(named(method))));
    }

    /** Fails for a method that is gone: without its hook, a test could start a real Kafka broker, and pass. */
    private DynamicType.Builder<?> builder(String name, String method) {
        TypeDescription type = pool.describe(name).resolve();
        if (type.getDeclaredMethods().filter(named(method)).isEmpty()) {
            throw new IllegalStateException(name + " has no method " + method);
        }
        return builders.computeIfAbsent(name, _ -> new ByteBuddy().with(TypeValidation.DISABLED).redefine(type, locator));
    }

    private static final class OnSend {
        @Advice.OnMethodEnter
        static void enter(@Advice.Argument(value = 1, readOnly = false) Message request) {
            request = BrokerIds.forCpnode(request);
        }
    }

    private static final class OnSerialize {
        @Advice.OnMethodEnter
        static void enter(@Advice.Argument(value = 2, readOnly = false) Message request) {
            request = BrokerIds.forCpnode(request);
        }
    }

    /** One overload calls the other, which does no harm: no number of a test is also an id of cpnode. */
    private static final class OnParse {
        @Advice.OnMethodExit
        static void exit(@Advice.Return AbstractResponse response) {
            BrokerIds.forTest(response.data());
        }
    }
}
