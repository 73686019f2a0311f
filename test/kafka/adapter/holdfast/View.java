package holdfast;

import java.lang.reflect.Modifier;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import javassist.util.proxy.Proxy;
import javassist.util.proxy.ProxyFactory;
import org.objenesis.ObjenesisHelper;
import scala.Option;
import scala.collection.Seq;
import scala.jdk.javaapi.CollectionConverters;
import scala.jdk.javaapi.OptionConverters;

/**
 * A stand-in for an object inside Kafka's broker, such as its ReplicaManager. Tests look into these
 * objects, mostly to wait for a state. A view implements the few methods that a Holdfast node can
 * back, and any other fails the test.
 */
@FunctionalInterface
interface View {
  Object UNSUPPORTED = new Object();

  /**
   * Returns the method's result, or UNSUPPORTED. A result that is a View is converted to the
   * method's return type. So is an Option or a List, because a method can have Scala's type in one
   * release of Kafka and Java's in the next.
   */
  Object call(String method, Object[] args) throws Exception;

  /**
   * Returns an instance of a class or interface whose methods lead to this view. No constructor
   * runs.
   */
  default <T> T as(Class<T> type) {
    if (Modifier.isFinal(type.getModifiers())) throw missing(type.getSimpleName());
    ProxyFactory factory = new ProxyFactory();
    if (type.isInterface()) factory.setInterfaces(new Class<?>[] {type});
    else factory.setSuperclass(type);
    // Scala computes a default argument in a method of its own.
    factory.setFilter(
        method ->
            method.getDeclaringClass() != Object.class && !method.getName().contains("$default$"));
    Proxy proxy = (Proxy) ObjenesisHelper.newInstance(factory.createClass());
    proxy.setHandler(
        (self, method, original, args) ->
            switch (method.getName()) {
              case "toString" -> type.getSimpleName();
              case "hashCode" -> System.identityHashCode(self);
              case "equals" -> self == args[0];
              default -> invoke(type, method.getName(), args, method.getReturnType());
            });
    return type.cast(proxy);
  }

  /** Handles a test's call of a method of the given type. */
  default Object invoke(Class<?> type, String method, Object[] args, Class<?> returnType)
      throws Exception {
    Object result = call(method, args);
    if (result == UNSUPPORTED) throw missing(type.getSimpleName() + "." + method);
    return switch (result) {
      case View view -> view.as(returnType);
      case Option<?> option when returnType == Optional.class -> OptionConverters.toJava(option);
      case List<?> list when returnType == Seq.class -> CollectionConverters.asScala(list);
      case null, default -> result;
    };
  }

  /** Returns a view with a single method. */
  static View of(String name, Callable<Object> result) {
    return (method, args) -> method.equals(name) ? result.call() : UNSUPPORTED;
  }

  /**
   * Returns the error for a part of Kafka that has no stand-in. The tests' retry loops do not catch
   * its type.
   */
  static LinkageError missing(String part) {
    RunningTest.current().missingInternals.add(part);
    return new LinkageError("Needs Kafka's internals: " + part);
  }
}
