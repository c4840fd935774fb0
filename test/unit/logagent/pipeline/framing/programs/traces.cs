// Logs what goes wrong in the ways that .NET has. Behind each record stands a line with the record separator.
using System;
using System.Diagnostics;
using System.Runtime.ExceptionServices;
using System.Threading.Tasks;

static class Traces {
  const string Lines = "no connection\nof two lines\n\nselect 1";

  static void Fail(string message) { throw new InvalidOperationException(message); }
  static async Task Later() { await Task.Yield(); Fail(Lines); }
  static async Task Awaits() { await Later(); }
  static void Wrap() {
    try { Fail(Lines); } catch (Exception error) { throw new ApplicationException("behind it\n\nof three lines", error); }
  }
  static void Again() {
    try { Fail("again"); } catch (Exception error) { ExceptionDispatchInfo.Capture(error).Throw(); }
  }
  static void End() { Console.WriteLine("\u001e"); }

  static void Main(string[] arguments) {
    if (arguments.Length > 0) Wrap();
    var troubles = new Action[] {
      () => Fail("no connection"), () => Fail(Lines), Wrap, Again, () => Awaits().GetAwaiter().GetResult(),
      () => Task.WaitAll(Awaits(), Task.Run(() => Wrap())),
      () => { throw new Exception("outer", new ArgumentException("never thrown", "name")); },
    };
    foreach (var trouble in troubles) {
      try { trouble(); } catch (Exception error) {
        Console.WriteLine("2030-01-02 03:04:05.678 +00:00 [ERR] Request failed\n" + error); End();
        Console.WriteLine("2030-01-02 03:04:05.6789|ERROR|Shop.Server|Request failed " + error); End();
        Console.WriteLine("fail: Shop.Server[0]\n      " + ("Request failed\n" + error).Replace("\n", "\n      ")); End();
      }
    }
    Console.WriteLine("info: Shop.Server[0]\n      Started"); End();
    Console.WriteLine("\u001d");
    foreach (var trouble in troubles) {
      try { trouble(); } catch (Exception error) { Console.WriteLine(error); End(); }
    }
    var own = Process.GetCurrentProcess().MainModule.FileName;
    var start = new ProcessStartInfo(own, "--debug " + typeof(Traces).Assembly.Location + " die") { RedirectStandardError = true, UseShellExecute = false };
    using (var process = Process.Start(start)) {
      var text = process.StandardError.ReadToEnd();
      var second = text.IndexOf("[ERROR]");
      Console.Write(text.Substring(0, second)); End();
      Console.Write(text.Substring(second)); End();
    }
  }
}
